package board

import (
	"fmt"
	"math"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// Say makes the picture of the facts. It is pure: every sentence about a network comes
// from here, whether a page or a terminal shows it.
func Say(f *Facts) Picture {
	n, r, s := f.Network, call(f), f.state()
	p := Picture{
		Version: pageVersion, Where: fmt.Sprintf("%s in %s, chain %s", n.Name, n.Namespace, plain(n.Spec.Chain.ChainID)),
		Mood: Unsure, Block: block(f, s),
		Advice: advise(f, r, s), Work: work(f, r), Conditions: conditions(n), History: history(f),
	}
	switch s {
	case beginning:
		p.Headline, p.Detail = "Calling the roll", "The nodes are being asked who signs."
	case empty:
		p.Headline, p.Detail = "No validator is recorded yet", "Rollcall has not worked on this network so far."
	case unasked:
		p.Headline, p.Detail = "Nobody tells who signs", f.Chain.Unasked+" Below is what was recorded."
	case unheard:
		p.Headline, p.Detail = "Nobody tells who signs", "No validator’s node gives a sound answer. Below is what was recorded."
		if slices.ContainsFunc(f.Chain.Errs, apierrors.IsForbidden) {
			p.Detail = "The right to ask the nodes is missing. Below is what was recorded."
		}
	case stale:
		p.Headline, p.Detail = "This picture is "+age(f.Now.Sub(f.readAt()))+" old", f.lost(r)
		p.Aloud = "This picture is old"
	case standsStill:
		p.Mood, p.Headline, p.Detail = Bad, "The chain stands still", r.halt(f)
	case blocksCome:
		p.Mood, p.Headline, p.Detail = r.margin()
	}
	if p.Aloud == "" {
		p.Aloud = p.Headline
	}
	p.Title = p.Headline + " · " + n.Name
	p.Power = r.bar(f, s)
	register(&p, f, r, s)
	return p
}

// Of makes the picture of a census, for a caller that shows more of the same census beside it.
func Of(n *v1alpha1.ValidatorNetwork, c *census.Census, l *lock.Standing) Picture {
	return Say(&Facts{
		Now: c.Taken, Since: c.Taken, Network: n, NetworkAt: c.Taken, Lock: l, Pods: c.Units.Pods(),
		Chain: Chain{
			HeardAt: c.Taken, Height: c.Height, GrewAt: c.BlockTime, Interval: c.Interval,
			Stands: c.Progress != census.Producing, Idle: c.Progress == census.AwaitingTx, Set: c.Set, Commits: c.Commits,
		},
	})
}

// block says where the chain is.
func block(f *Facts, s state) string {
	c, at := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case c.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case c.Height == 0:
		return ""
	case s == standsStill || s == stale:
		return at + ", " + age(f.Now.Sub(c.GrewAt)) + " ago"
	case c.Idle:
		return at + ", the next one comes with a transaction"
	case c.Interval > 0:
		return at + ", one every " + pace(c.Interval)
	}
	return at
}

// tense is a verb's form.
type tense struct{ many, one, was string }

var (
	present = tense{"sign", "signs", "is silent"}
	past    = tense{"signed", "signed", "was silent"}
)

// signing says how many of our validators sign; joining ones aren't counted yet.
func (r *roll) signing(v tense) string {
	k, n := r.are(signs), r.are(signs, silent, out)
	only, all, of := "The only validator", fmt.Sprintf("All %d validators", n), fmt.Sprintf("%d validators", n)
	if r.others > 0 {
		only, all, of = "Our only validator", fmt.Sprintf("All %d of our validators", n), fmt.Sprintf("our %d validators", n)
	}
	switch {
	case n == 0:
		return "No validator is in the set"
	case n == 1 && k == 1:
		return only + " " + v.one
	case n == 1:
		return only + " " + v.was
	case k == n:
		return all + " " + v.many
	case k == 0:
		return "None of " + of + " " + v.one
	case k == 1:
		return "1 of " + of + " " + v.one
	}
	return fmt.Sprintf("%d of %s %s", k, of, v.many)
}

// margin says who signs while blocks come, and how much may still fail.
func (r *roll) margin() (Mood, string, string) {
	headline, faults, vital := r.signing(present), r.faults(), len(r.vital())
	newcomers := r.are(joins)
	switch {
	case newcomers == 1:
		headline += ", one joins"
	case newcomers > 1:
		headline += fmt.Sprintf(", %d join", newcomers)
	case faults > 0 || len(r.live) < 2:
	case vital == 1:
		headline += ", but one must not fail"
	case vital < len(r.live):
		headline += fmt.Sprintf(", but %d must not fail", vital)
	case len(r.silent) > 0:
		headline += ", and no other may fail"
	default:
		headline += ", and none may fail"
	}
	if faults > 0 {
		return Fine, headline, r.spare(faults) + " can fail, and blocks still come."
	}
	return Thin, headline, r.danger(vital)
}

// spare says how many may fail.
func (r *roll) spare(faults int) string {
	all, set := len(r.silent) == 0, ""
	if r.others > 0 {
		set = fmt.Sprintf(" of the %d in the set", len(r.live)+len(r.silent))
	}
	switch {
	case all && faults == 1 && set == "":
		return "Any one of them"
	case all && set == "":
		return fmt.Sprintf("Any %d of them", faults)
	case all && faults == 1:
		return "Any one" + set
	case all:
		return fmt.Sprintf("Any %d%s", faults, set)
	case faults == 1:
		return "One more" + set
	}
	return fmt.Sprintf("Any %d more%s", faults, set)
}

// danger says what must not happen while nobody may fail, or only some.
func (r *roll) danger(vital int) string {
	switch names := r.newcomers(); {
	case len(names) == 1:
		return "Until " + names[0] + " has proven that it signs, no other may fail."
	case len(names) > 1:
		return "Until " + list(names, "and") + " have proven that they sign, no other may fail."
	}
	switch {
	case len(r.live) == 1:
		return "If it fails, the chain stands still."
	case vital == len(r.live) && len(r.silent) > 0:
		return "If one more fails, the chain stands still."
	case vital == len(r.live):
		return "If one fails, the chain stands still."
	}
	return r.strong() + " Any one of the others can fail, and blocks still come."
}

// newcomers are those whose power is all that the margin lacks.
func (r *roll) newcomers() (names []string) {
	with := roll{power: r.power, live: r.live}
	for _, m := range r.members {
		if m.place == joins && m.power > 0 {
			names = append(names, m.name)
			with.power.Live += m.power
		}
	}
	if with.faults() == 0 {
		return nil
	}
	return names
}

// strong names those who can stop the chain alone.
func (r *roll) strong() string {
	var names []string
	vital := r.vital()
	for _, v := range vital {
		for _, m := range r.members {
			if m.address == v.Address {
				names = append(names, m.name)
			}
		}
	}
	theirs := fmt.Sprintf("%d validators of others", len(vital)-len(names))
	if len(vital)-len(names) == 1 {
		theirs = "A validator of others"
	}
	if len(vital) > len(names) {
		names = append(names, theirs)
	}
	if len(vital) == 1 {
		return names[0] + " has " + share(vital[0].Power, r.power.Total) + " of the voting power."
	}
	return "Each of these can stop the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// halt says why no block comes, as far as the pods tell.
func (r *roll) halt(f *Facts) string {
	said := "No new block for " + age(f.Now.Sub(f.Chain.GrewAt)) + "."
	switch {
	case f.Pods == nil:
		return said + " More than a third of the voting power is missing, or the nodes don’t reach each other."
	case r.power.OK():
		return said + " Pods with enough voting power are ready, so the nodes don’t reach each other, or the chain itself has stopped."
	case r.power.Live == 0:
		return said + " No validator’s pod is ready."
	}
	return said + " Only pods with " + share(r.power.Live, r.power.Total) + " of the voting power are ready."
}

// lost says what can't be read any more, and how it was before.
func (f *Facts) lost(r *roll) string {
	said := "The nodes don’t answer."
	if f.silence(f.NetworkAt) >= old {
		said = "The cluster doesn’t answer."
		if fault.Is(f.NetworkErr, fault.Config) {
			said = "The record can’t be read any more."
		}
	}
	if len(f.Chain.Commits) == 0 {
		return said
	}
	signing := r.signing(past)
	return said + " Before, " + strings.ToLower(signing[:1]) + signing[1:] + "."
}

// bar is the voting power, if it is known who has it.
func (r *roll) bar(f *Facts, s state) *Power {
	known := s == blocksCome || s == stale && len(f.Chain.Commits) > 0 || s == standsStill && f.Pods != nil && !r.power.OK()
	if !known || r.power.Total == 0 {
		return nil
	}
	p := &Power{Silent: r.silent, Faults: r.faults(), Needed: "blocks need over ⅔ of the voting power"}
	for _, m := range r.live {
		p.Live = append(p.Live, m.Power)
	}
	p.Spare = room(r.power)
	return p
}

// room says how much power may fail, or is missing.
func room(p quorum.Power) string {
	if p.OK() {
		return fmt.Sprintf("%d %% to spare", 100*p.Margin()/p.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(p.Live)/float64(p.Total))))
}
