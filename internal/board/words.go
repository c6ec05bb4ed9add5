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
	n, r, s := f.Network, signersOf(f), f.state()
	p := Picture{
		Version: pageVersion, Where: fmt.Sprintf("%s in %s, chain %s", n.Name, n.Namespace, plain(n.Spec.Chain.ChainID)),
		Severity: Unsure, Block: block(f, s),
		Advice: advise(f, r, s), Work: work(f, r), Conditions: conditions(f), History: history(f),
	}
	p.showFailureOnce(f)
	switch s {
	case beginning:
		p.Headline, p.Detail = "Loading", "Querying the chain nodes for signatures."
	case empty:
		p.Headline, p.Detail = "No validators recorded yet", "Rollcall has not run on this network yet."
	case unasked:
		p.Headline, p.Detail = "Signing status unknown", f.Chain.Unasked+" The last recorded status is shown below."
	case unheard:
		p.Headline, p.Detail = "Signing status unknown", "No chain node returned a valid response. The last recorded status is shown below."
		if slices.ContainsFunc(f.Chain.Errs, apierrors.IsForbidden) {
			p.Detail = "The board lacks permission to query the chain nodes. The last recorded status is shown below."
		}
	case stale:
		p.Headline, p.Detail = "This data is "+age(f.Now.Sub(f.readAt()))+" old", f.lost(r)
		p.Aloud = "This data is stale"
	case chainHalted:
		p.Severity, p.Headline, p.Detail = Bad, "The chain is halted", r.halt(f)
	case producing:
		p.Severity, p.Headline, p.Detail = r.margin()
	}
	if found, halted := census.UpgradeFinding(n, f.Chain.Height); halted && (s == producing || s == chainHalted) {
		p.Severity, p.Headline = Bad, capitalize(plain(found.Message))
		p.Detail = "It resumes once more than two thirds of the voting power run the new binary."
	}
	if p.Aloud == "" {
		p.Aloud = p.Headline
	}
	p.Title = p.Headline + " · " + n.Name
	p.Power, p.Domains = r.bar(f, s), failureDomains(f, r, s)
	register(&p, f, r, s)
	p.addFollowers(f, s)
	return p
}

// Of makes the picture of a census, for a caller that shows more of the same census beside it.
func Of(n *v1alpha1.ValidatorNetwork, c *census.Census, l *lock.Standing) Picture {
	return Say(&Facts{
		Now: c.Taken, Since: c.Taken, Network: n, NetworkAt: c.Taken, Lock: l, Pods: c.Units.Pods(), Unknown: c.Units.Unknown(),
		Followers: followersOf(c), Findings: c.Findings(n),
		Chain: Chain{
			HeardAt: c.Taken, Height: c.Height, GrewAt: c.BlockTime, Interval: c.Interval,
			Stands: c.Progress != census.Producing, Idle: c.Progress == census.AwaitingTx, Set: c.Set, Commits: c.Commits,
		},
	})
}

// block describes where the chain is.
func block(f *Facts, s state) string {
	c, at := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case c.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case c.Height == 0:
		return ""
	case s == chainHalted || s == stale:
		return at + ", " + age(f.Now.Sub(c.GrewAt)) + " ago"
	case c.Idle:
		return at + ", waiting for a transaction"
	case c.Interval > 0:
		return at + ", one every " + pace(c.Interval)
	}
	return at
}

// tense is a verb's form.
type tense struct{ many, one, was string }

var (
	present = tense{"are signing", "is signing", "is not signing"}
	past    = tense{"were signing", "was signing", "was not signing"}
)

// signing describes how many of our validators sign; joining ones aren't counted yet.
func (r *signers) signing(v tense) string {
	k, n := r.are(signs), r.are(signs, silent, out)
	only, all, of := "The only validator", fmt.Sprintf("All %d validators", n), fmt.Sprintf("%d validators", n)
	if r.others > 0 {
		only, all, of = "The only managed validator", fmt.Sprintf("All %d managed validators", n), fmt.Sprintf("%d managed validators", n)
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
		return "None of the " + of + " " + v.one
	case k == 1:
		return "1 of " + of + " " + v.one
	}
	return fmt.Sprintf("%d of %s %s", k, of, v.many)
}

// margin describes who signs while blocks come, and how much may still fail.
func (r *signers) margin() (Severity, string, string) {
	headline, faults, vital := r.signing(present), r.faults(), len(r.vital())
	newcomers := r.are(joins)
	switch {
	case newcomers == 1:
		headline += ", 1 is joining"
	case newcomers > 1:
		headline += fmt.Sprintf(", %d are joining", newcomers)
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
		return Fine, headline, r.spare(faults) + " can fail without halting the chain."
	}
	return Thin, headline, r.danger(vital)
}

// spare describes how many may fail.
func (r *signers) spare(faults int) string {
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

// danger describes what must not happen while no validator may fail, or only some.
func (r *signers) danger(vital int) string {
	switch names := r.newcomers(); {
	case len(names) == 1:
		return "Until " + names[0] + " is verified to be signing, no other validator may fail."
	case len(names) > 1:
		return "Until " + list(names, "and") + " are verified to be signing, no other validator may fail."
	}
	switch {
	case len(r.live) == 1 && r.heard == 1:
		return "The chain continues unless its external validator fails."
	case len(r.live) == 1:
		return "If it fails, the chain halts."
	case vital == len(r.live) && len(r.silent) > 0:
		return "If one more validator fails, the chain halts."
	case vital == len(r.live):
		return "If any validator fails, the chain halts."
	}
	return r.strong() + " Any one of the others can fail without halting the chain."
}

// newcomers are those whose power is all that the margin lacks.
func (r *signers) newcomers() (names []string) {
	with := signers{power: r.power, live: r.live}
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
func (r *signers) strong() string {
	var names []string
	vital := r.vital()
	for _, v := range vital {
		for _, m := range r.members {
			if m.address == v.Address {
				names = append(names, m.name)
			}
		}
	}
	theirs := fmt.Sprintf("%d external validators", len(vital)-len(names))
	if len(vital)-len(names) == 1 {
		theirs = "An external validator"
	}
	if len(vital) > len(names) {
		names = append(names, theirs)
	}
	if len(vital) == 1 {
		return names[0] + " has " + share(vital[0].Power, r.power.Total) + " of the voting power."
	}
	return "Each of these can halt the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// halt describes why no block comes, as far as the pods show.
func (r *signers) halt(f *Facts) string {
	said := "No new block for " + age(f.Now.Sub(f.Chain.GrewAt)) + "."
	switch {
	case f.Pods == nil:
		return said + " More than a third of the voting power is offline, or the nodes cannot reach each other."
	case r.power.OK():
		return said + " The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."
	case len(f.Unknown) > 0:
		return said + " The pods in cluster " + list(f.unknownClusters(), "and") + " are unknown."
	case r.power.Live == 0:
		return said + " No validator pod is ready."
	}
	return said + " The ready pods have only " + share(r.power.Live, r.power.Total) + " of the voting power."
}

// lost describes what can't be read any more, and how it was before.
func (f *Facts) lost(r *signers) string {
	said := "The chain nodes are not responding."
	if f.silence(f.NetworkAt) >= old {
		said = "The API server is not responding."
		if fault.Is(f.NetworkErr, fault.Config) {
			said = "The ValidatorNetwork can no longer be read."
		}
	}
	if len(f.Chain.Commits) == 0 {
		return said
	}
	signing := r.signing(past)
	return said + " At the last update, " + strings.ToLower(signing[:1]) + signing[1:] + "."
}

// bar is the voting power, if it is known who has it.
func (r *signers) bar(f *Facts, s state) *Power {
	known := s == producing || s == stale && len(f.Chain.Commits) > 0 || s == chainHalted && f.Pods != nil && len(f.Unknown) == 0 && !r.power.OK()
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

// room describes how much power may fail, or is missing.
func room(p quorum.Power) string {
	if p.OK() {
		return fmt.Sprintf("%d %% to spare", 100*p.Margin()/p.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(p.Live)/float64(p.Total))))
}
