'use strict'
// Polls data.json and renders it. The server composes every sentence about the network; this script has only the
// messages about the page itself.

const $ = id => document.getElementById(id)

// el creates an element. Text enters the page only through append() and textContent, so a name or a reason can never
// become markup.
function el(tag, attributes, ...children) {
  const e = document.createElement(tag)
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v)
  e.append(...children)
  return e
}
// isolated keeps the writing direction of external text from affecting the text around it.
const isolated = text => el('bdi', {}, text)

// A long error, such as a container runtime's, shows only its beginning until it is opened.
const foldedLength = 160
function folded(text) {
  if (text.length <= 1.5 * foldedLength) return isolated(text)
  const space = text.lastIndexOf(' ', foldedLength)
  const cut = space > 0 ? space : foldedLength
  return el('details', {}, el('summary', {}, isolated(text.slice(0, cut))), isolated(text.slice(cut)))
}

function setText(node, text) {
  if (node.textContent !== text) node.textContent = text
}

// updatePart rebuilds a part of the page only when its data has changed, so that a text selection and the focus
// survive the next block.
const drawn = {}
function updatePart(id, data, make) {
  const now = JSON.stringify(data ?? null)
  if (drawn[id] === now) return
  drawn[id] = now
  $(id).replaceChildren(...make())
}

function drawPower(p) {
  $('margin').hidden = !p
  if (!p) return
  setText($('needed'), p.needed)
  setText($('spare'), p.spare)
  updatePart('power', [p.live, p.silent, p.faults], () => {
    const required = p.live.length - p.faults
    let pieces = [...p.live.map((v, i) => [v, i < required ? '' : 'may']), ...(p.silent ?? []).map(v => [v, 'silent'])]
    if (pieces.length > 40) { // single segments would be too narrow, so merge those of each class
      pieces = ['', 'may', 'silent'].map(c => [pieces.reduce((sum, v) => v[1] === c ? sum + v[0] : sum, 0), c]).filter(v => v[0])
    }
    return pieces.map(([v, c]) => {
      const i = el('i', {class: c})
      i.style.flexGrow = v
      return i
    })
  })
}

// Each kind of vote has its own SVG shape: a thin bar for signed, a full bar for missed, and a dot for not in the
// set. The keys are CSS classes.
const shapes = {
  s: [/S/, i => `M${i + .32} 0h.36v10h-.36z`],
  a: [/[AN]/, i => `M${i} 0h1v10h-1z`],
  o: [/-/, i => `M${i + .25} 8.500h.5v1.500h-.5z`],
}
const rows = new Map() // by the validator's name
function row(v) {
  let r = rows.get(v.name)
  if (!r) {
    const svg = document.createElementNS('http://www.w3.org/2000/svg', 'svg')
    svg.setAttribute('class', 'strip')
    svg.setAttribute('preserveAspectRatio', 'none')
    svg.setAttribute('aria-hidden', 'true')
    r = {svg, share: el('span', {class: 'quiet'}), told: el('span', {class: 'heard'}), note: el('td', {role: 'cell'}), votes: ''}
    for (const c of Object.keys(shapes)) {
      r[c] = svg.appendChild(document.createElementNS(svg.namespaceURI, 'path'))
      r[c].setAttribute('class', c)
    }
    r.tr = el('tr', {role: 'row'}, el('th', {scope: 'row', role: 'rowheader'}, isolated(v.name), r.share),
      el('td', {class: 'blocks', role: 'cell'}, r.told, svg), r.note)
    rows.set(v.name, r)
  }
  setText(r.share, [v.cluster, v.share].filter(Boolean).join(', '))
  setText(r.told, v.told ?? '')
  setText(r.note, v.note ?? 'signing')
  r.note.className = v.wrong ? 'note wrong' : 'note'
  const votes = v.votes ?? ''
  if (votes !== r.votes) {
    r.votes = votes
    r.svg.setAttribute('viewBox', `0 0 ${votes.length} 10`)
    for (const [c, [letter, shape]] of Object.entries(shapes)) {
      r[c].setAttribute('d', [...votes].map((l, i) => letter.test(l) ? shape(i) : '').join(''))
    }
  }
  r.svg.toggleAttribute('hidden', !votes)
  return r.tr
}

const maxRows = 24 // a longer table hides the rows without a note behind a button
let showAll = false
function drawValidators(p) {
  const all = p.validators ?? []
  $('register').hidden = !all.length
  setText($('register-title'), p.register)
  $('key').hidden = !p.last
  setText($('first'), p.last ? `block ${p.first}` : '')
  setText($('last'), p.last ? `${p.last}` : '')
  const collapsedRows = all.length > maxRows ? all.filter(v => v.note) : all
  const shown = (showAll ? all : collapsedRows).map(row)
  const body = $('rows')
  if (shown.length !== body.children.length || shown.some((tr, i) => tr !== body.children[i])) body.replaceChildren(...shown)
  $('table').hidden = !shown.length
  const more = $('more')
  more.hidden = collapsedRows.length === all.length
  more.setAttribute('aria-expanded', showAll)
  setText(more, showAll ? 'Hide validators that signed every block' : p.more ?? '')
  more.onclick = () => {
    showAll = !showAll
    drawValidators(p)
  }
  $('others').hidden = !p.others
  setText($('others'), p.others ?? '')
}

function work(w) {
  if (!w.who) return [el('p', {}, w.said)]
  const steps = (w.steps ?? []).map((name, i) => {
    const li = el('li', {class: i < w.at ? 'done' : i === w.at ? 'now' : ''}, el('span', {}, name, i === w.at ? el('small', {}, w.now) : ''))
    if (i === w.at) li.setAttribute('aria-current', 'step')
    return li
  })
  return [el('p', {}, isolated(w.who), ` ${w.does}`, ...w.why ? [': \u201c', isolated(w.why), '\u201d'] : ['.']),
    el('p', {class: 'quiet'}, w.said), ...steps.length ? [el('ol', {class: 'steps'}, ...steps)] : []]
}

function domains(kind) {
  const each = (kind.each ?? []).map(d => {
    const share = d.halts ? `${d.share}, its loss halts` : d.share ?? ''
    return el('li', {class: d.halts ? 'wrong' : ''}, isolated(d.name), el('span', {}, share))
  })
  return [el('dt', {}, kind.title), el('dd', {}, el('p', {class: 'quiet'}, isolated(kind.verdict)), el('ul', {}, ...each))]
}

function follower(f) {
  return el('li', {}, isolated([f.name, f.cluster].filter(Boolean).join(', ')), el('span', {class: f.wrong ? 'wrong' : 'quiet'}, f.note))
}

function adviceItem(a) {
  const item = el('li', {}, el('b', {}, isolated(a.what)), isolated(a.why ?? ''))
  if (a.why && a.run) item.append(el('br', {}))
  if (a.run) item.append(el('code', {tabindex: 0}, a.run))
  return item
}

function drawHeadline(p) {
  $('top').className = p.mood
  document.title = p.title
  setText($('block'), p.block)
  setText($('headline'), p.headline)
  setText($('detail'), p.detail)
  setText($('aloud'), p.aloud) // screen readers announce a change of this element
  $('todo').hidden = !p.advice
  updatePart('advice', p.advice, () => (p.advice ?? []).map(adviceItem))
}

function draw(p) {
  $('main').hidden = $('board').hidden = false
  drawHeadline(p)
  setText($('where'), p.where)
  drawPower(p.power)
  drawValidators(p)
  updatePart('work', p.work, () => work(p.work))
  $('following').hidden = !p.followers
  updatePart('followers', p.followers, () => (p.followers ?? []).map(follower))
  $('spread').hidden = !p.domains
  updatePart('domains', p.domains, () => (p.domains ?? []).flatMap(domains))
  $('record').hidden = !p.conditions
  updatePart('conditions', p.conditions, () => (p.conditions ?? []).flatMap(c => [el('dt', {}, c.is), el('dd', {class: 'quiet'}, folded(c.said))]))
  $('past').hidden = !p.history
  drawHistory(p.history ?? [])
  setText($('scale'), p.scale)
}

// The ages are updated in place, so that an opened error stays open.
function drawHistory(history) {
  updatePart('history', history.map(h => ({...h, when: ''})), () => history.map(h => el('li', {},
    el('span', {}, h.what, ...h.who ? [' by ', isolated(h.who)] : [], ...h.why ? [': \u201c', isolated(h.why), '\u201d'] : []),
    el('span', {class: 'quiet'}), el('div', {class: h.failed && !h.superseded ? 'wrong' : 'quiet'}, folded(h.said)))))
  history.forEach((h, i) => setText($('history').children[i].children[1], h.when))
}

// Polling, and the state of the connection.

const maxFailures = 2 // consecutive failed requests after which the page reports a lost connection
let version, timer, respondedAt, restartCommand
let lastResponse = ''
let pollCount = 0, failures = 0, latestPollID = 0

function showDisconnected() {
  lastResponse = ''
  drawHeadline({
    mood: 'unsure', title: 'The board is disconnected \u00b7 Rollcall', headline: 'The board is disconnected', aloud: 'The board is disconnected',
    block: respondedAt ? `as of ${respondedAt.toLocaleTimeString()}` : '',
    detail: 'This page reconnects automatically when the board is running again.',
    advice: [{what: 'Restart the board', why: 'The command has exited, or the connection to it was lost.', run: restartCommand}],
  })
  $('main').hidden = false
  $('margin').hidden = $('board').hidden = true // their statements are in the present tense
}

async function poll() {
  const pollID = ++latestPollID // a tab that becomes visible polls immediately, and only the newest poll schedules another
  clearTimeout(timer)
  try {
    const response = await fetch('data.json', {cache: 'no-cache', signal: AbortSignal.timeout(3000)})
    if (!response.ok) throw new Error(response.status)
    const text = await response.text()
    respondedAt = new Date()
    failures = 0
    if (text !== lastResponse) {
      const p = JSON.parse(text)
      if (version && version !== p.version) return location.reload() // another version of Rollcall serves the page now
      version = p.version
      restartCommand = p.restart
      draw(p)
      lastResponse = text
    }
  } catch {
    failures++
    if (failures >= maxFailures) showDisconnected()
  }
  // The first polls are faster, because the server's first responses are incomplete.
  if (pollID !== latestPollID) return
  const delay = document.hidden ? 15000 : ++pollCount < 8 ? 250 : 1000
  timer = setTimeout(poll, delay)
}
document.addEventListener('visibilitychange', () => { if (!document.hidden) poll() })
poll()
