'use strict'
// Draws data.json. Every sentence about the network in it was made by the program that
// serves this page; here are only those about the page itself.

const $ = id => document.getElementById(id)

// Text only ever enters by append() and textContent: no name or reason can become markup.
function el(tag, attributes, ...children) {
  const e = document.createElement(tag)
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v)
  e.append(...children)
  return e
}
const said = text => el('bdi', {}, text) // of somebody else, whatever way it is written

// A long error, such as a container runtime's, shows only its beginning until it is opened.
const foldedLength = 160
function folded(text) {
  if (text.length <= 1.5 * foldedLength) return said(text)
  const space = text.lastIndexOf(' ', foldedLength)
  const cut = space > 0 ? space : foldedLength
  return el('details', {}, el('summary', {}, said(text.slice(0, cut))), said(text.slice(cut)))
}

function write(node, text) {
  if (node.textContent !== text) node.textContent = text
}

// A part is made anew only when its data has changed: a selection and the focus in it
// survive the next block.
const drawn = {}
function part(id, data, make) {
  const now = JSON.stringify(data ?? null)
  if (drawn[id] === now) return
  drawn[id] = now
  $(id).replaceChildren(...make())
}

function power(p) {
  $('margin').hidden = !p
  if (!p) return
  write($('needed'), p.needed)
  write($('spare'), p.spare)
  part('power', [p.live, p.silent, p.faults], () => {
    const sure = p.live.length - p.faults
    let pieces = [...p.live.map((v, i) => [v, i < sure ? '' : 'may']), ...(p.silent ?? []).map(v => [v, 'silent'])]
    if (pieces.length > 40) { // too narrow to be seen one by one
      pieces = ['', 'may', 'silent'].map(c => [pieces.reduce((sum, v) => v[1] === c ? sum + v[0] : sum, 0), c]).filter(v => v[0])
    }
    return pieces.map(([v, c]) => {
      const i = el('i', {class: c})
      i.style.flexGrow = v
      return i
    })
  })
}

// Each kind of block has a shape of its own, like marks on a tally: a thin stroke for
// signed, a block for missed, a dot for not in the set.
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
    r.tr = el('tr', {role: 'row'}, el('th', {scope: 'row', role: 'rowheader'}, said(v.name), r.share),
      el('td', {class: 'blocks', role: 'cell'}, r.told, svg), r.note)
    rows.set(v.name, r)
  }
  write(r.share, [v.cluster, v.share].filter(Boolean).join(', '))
  write(r.told, v.told ?? '')
  write(r.note, v.note ?? 'signing')
  r.note.className = v.wrong ? 'note wrong' : 'note'
  const votes = v.votes ?? ''
  if (votes !== r.votes) {
    r.votes = votes
    r.svg.setAttribute('viewBox', `0 0 ${votes.length} 10`)
    for (const [c, [letter, shape]] of Object.entries(shapes)) r[c].setAttribute('d', [...votes].map((l, i) => letter.test(l) ? shape(i) : '').join(''))
  }
  r.svg.toggleAttribute('hidden', !votes)
  return r.tr
}

const few = 24 // more rows than this, and those without news wait behind a button
let every = false
function register(p) {
  const all = p.validators ?? []
  $('register').hidden = !all.length
  write($('register-title'), p.register)
  $('key').hidden = !p.last
  write($('first'), p.last ? `block ${p.first}` : '')
  write($('last'), p.last ? `${p.last}` : '')
  const news = all.length > few ? all.filter(v => v.note) : all
  const shown = (every ? all : news).map(row)
  const body = $('rows')
  if (shown.length !== body.children.length || shown.some((tr, i) => tr !== body.children[i])) body.replaceChildren(...shown)
  $('table').hidden = !shown.length
  const more = $('more')
  more.hidden = news.length === all.length
  more.setAttribute('aria-expanded', every)
  write(more, every ? 'Hide validators that signed every block' : p.more ?? '')
  more.onclick = () => { every = !every; register(p) }
  $('others').hidden = !p.others
  write($('others'), p.others ?? '')
}

function work(w) {
  if (!w.who) return [el('p', {}, w.said)]
  const steps = (w.steps ?? []).map((name, i) => {
    const li = el('li', {class: i < w.at ? 'done' : i === w.at ? 'now' : ''}, el('span', {}, name, i === w.at ? el('small', {}, w.now) : ''))
    if (i === w.at) li.setAttribute('aria-current', 'step')
    return li
  })
  return [el('p', {}, said(w.who), ` ${w.does}`, ...w.why ? [': \u201c', said(w.why), '\u201d'] : ['.']),
    el('p', {class: 'quiet'}, w.said), ...steps.length ? [el('ol', {class: 'steps'}, ...steps)] : []]
}

function domains(kind) {
  const each = (kind.each ?? []).map(d => el('li', {class: d.halts ? 'wrong' : ''}, said(d.name), el('span', {}, d.halts ? `${d.share}, its loss halts` : d.share ?? '')))
  return [el('dt', {}, kind.title), el('dd', {}, el('p', {class: 'quiet'}, said(kind.verdict)), el('ul', {}, ...each))]
}

function follower(f) {
  return el('li', {}, said([f.name, f.cluster].filter(Boolean).join(', ')), el('span', {class: f.wrong ? 'wrong' : 'quiet'}, f.note))
}

function headline(p) {
  $('top').className = p.mood
  document.title = p.title
  write($('block'), p.block)
  write($('headline'), p.headline)
  write($('detail'), p.detail)
  write($('aloud'), p.aloud) // read out when it changes
  $('todo').hidden = !p.advice
  part('advice', p.advice, () => (p.advice ?? []).map(a => el('li', {}, el('b', {}, said(a.what)), said(a.why ?? ''), ...a.why && a.run ? [el('br', {})] : [], ...a.run ? [el('code', {}, a.run)] : [])))
}

function draw(p) {
  $('main').hidden = $('board').hidden = false
  headline(p)
  write($('where'), p.where)
  power(p.power)
  register(p)
  part('work', p.work, () => work(p.work))
  $('following').hidden = !p.followers
  part('followers', p.followers, () => (p.followers ?? []).map(follower))
  $('spread').hidden = !p.domains
  part('domains', p.domains, () => (p.domains ?? []).flatMap(domains))
  $('record').hidden = !p.conditions
  part('conditions', p.conditions, () => (p.conditions ?? []).flatMap(c => [el('dt', {}, c.is), el('dd', {class: 'quiet'}, folded(c.said))]))
  $('past').hidden = !p.history
  part('history', p.history, () => (p.history ?? []).map(h => el('li', {}, el('span', {}, h.what, ...h.who ? [' by ', said(h.who)] : []),
    el('span', {class: 'quiet'}, h.when), el('div', {class: h.failed && !h.superseded ? 'wrong' : 'quiet'}, folded(h.said)))))
}

// ---- The page's own life.

const patience = 3 // requests that may fail before the page says so
let version, last = '', heard, asked = 0, failures = 0, turn = 0, timer

function stopped() {
  last = ''
  headline({
    mood: 'unsure', title: 'The board is disconnected \u00b7 Rollcall', headline: 'The board is disconnected', aloud: 'The board is disconnected',
    block: heard ? `as of ${heard.toLocaleTimeString()}` : '',
    detail: 'This page reconnects automatically when the board is running again.',
    advice: [{what: 'Restart the board', why: 'The command has exited, or the connection to it was lost.', run: 'kubectl rollcall board'}],
  })
  $('main').hidden = false
  $('margin').hidden = $('board').hidden = true // their statements are in the present tense
}

async function ask() {
  const mine = ++turn // a tab that comes back asks at once, and only the last one goes on
  clearTimeout(timer)
  try {
    const answer = await fetch('data.json', {cache: 'no-cache', signal: AbortSignal.timeout(5000)})
    if (!answer.ok) throw new Error(answer.status)
    const text = await answer.text()
    heard = new Date()
    failures = 0
    if (text !== last) {
      const p = JSON.parse(text)
      if (version && version !== p.version) return location.reload() // another program serves the page now
      version = p.version
      draw(p)
      last = text
    }
  } catch {
    if (++failures >= patience) stopped()
  }
  // The first picture is soon followed by a better one.
  if (mine === turn) timer = setTimeout(ask, document.hidden ? 15000 : ++asked < 8 ? 250 : 1000)
}
document.addEventListener('visibilitychange', () => { if (!document.hidden) ask() })
ask()
