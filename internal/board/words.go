package board

import (
	"fmt"
	"math"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Say makes the picture of the facts. It is pure: every sentence about a network comes
// from here, whether a page or a terminal shows it.
func Say(f *Facts) Picture {
	n, r := f.Network, signersOf(f)
	s := r.refine(f.state())
	v := r.Verdict
	if s != producing && s != chainHalted && s != undecided {
		v = network.Verdict(n, nil, verdict.Options{})
	}
	p := Picture{
		Version: pageVersion, Where: fmt.Sprintf("%s in %s, chain %s", n.Name, n.Namespace, plain(n.Spec.Chain.ChainID)),
		Verdict: v, State: v.State, Severity: Unsure, Block: block(f, s),
		Advice: advise(f, r, s), Work: work(f, r), Conditions: conditions(f, v), History: history(f),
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
	case undecided:
		p.Headline, p.Detail = "Signing status unknown", capitalize(sentence(v.WhyUnknown()))
	case stale:
		p.Headline, p.Detail = "This data is "+age(f.Now.Sub(f.readAt()))+" old", f.lost(r)
		p.Aloud = "This data is stale"
	case chainHalted:
		p.Severity, p.Headline, p.Detail = Bad, "The chain is halted", r.halt(f)
	case producing:
		p.Severity, p.Headline, p.Detail = r.severity(), r.signing(present)+r.caveat(), r.detail(f)
	}
	if found, halted := census.UpgradeFinding(n, f.Chain.Height); halted && s == chainHalted {
		p.Headline = capitalize(plain(found.Message))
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

// refine applies the verdict to a board that reads new blocks.
func (r *signers) refine(s state) state {
	switch {
	case s != producing:
		return s
	case r.State == verdict.Halted:
		return chainHalted
	case !r.Observed:
		return undecided
	}
	return s
}

// Of makes the picture of a census, for a caller that shows more of the same census beside it.
func Of(n *v1alpha1.ValidatorNetwork, c *census.Census, l *lock.Standing) Picture {
	return Say(&Facts{
		Now: c.Taken, Since: c.Taken, Network: n, NetworkAt: c.Taken, Lock: l, Pods: c.Units.Pods(), Unknown: c.Units.Unknown(),
		Followers: followersOf(c), census: c,
		Chain: Chain{
			HeardAt: c.Taken, Height: c.Height, GrewAt: c.BlockTime, Interval: c.Interval,
			Stands: c.Progress != census.Producing, Idle: c.Progress == census.AwaitingTx, Set: c.Set, Commits: c.Commits,
		},
	})
}

// Incomplete returns the picture for a caller whose own census has failed. The signatures remain, but they are
// no all-clear: a census also fails if the nodes disagree.
func (p Picture) Incomplete() Picture {
	if p.State == verdict.Healthy {
		p.Verdict.State, p.Verdict.Reason = verdict.Unknown, verdict.ReasonNoCensus
		p.State, p.Severity, p.Detail = verdict.Unknown, Unsure, "The network's health is unknown, because the other checks have failed."
	}
	return p
}

// block describes where the chain is.
func block(f *Facts, s state) string {
	c, at := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case c.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case c.Height == 0:
		return ""
	case s == chainHalted || s == stale || s == undecided:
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

// signing describes how many of the validators that should sign do so.
func (r *signers) signing(v tense) string {
	k, n := r.Count(verdict.Signing), r.Expected()
	only, all, of := "The only validator", fmt.Sprintf("All %d validators", n), fmt.Sprintf("%d validators", n)
	if r.External > 0 {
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

func (r *signers) severity() Severity {
	switch {
	case r.State == verdict.Unknown:
		return Unsure
	case r.State == verdict.Healthy && r.Faults > 0:
		return Fine
	}
	return Thin
}

// caveat ends the headline with the most important fact that the number of signers does not show.
func (r *signers) caveat() string {
	joining, unverified, warned, vital := r.Count(verdict.Joining), len(r.unverified()), len(r.warned()), len(r.vital())
	hasMargin := r.Faults > 0 || len(r.Reliable) < 2
	switch {
	case joining > 0:
		return fmt.Sprintf(", %d %s joining", joining, byNumber(joining, "is", "are"))
	case unverified > 0:
		return fmt.Sprintf(", %d %s not verified yet", unverified, byNumber(unverified, "is", "are"))
	case hasMargin && warned > 0:
		return fmt.Sprintf(", but %d %s attention", warned, byNumber(warned, "needs", "need"))
	case hasMargin:
		return ""
	case vital == 1:
		return ", but one must not fail"
	case !r.noneMayFail():
		return fmt.Sprintf(", but %d must not fail", vital)
	case !r.complete():
		return ", and no other may fail"
	}
	return ", and none may fail"
}

// detail names the validators that have a problem, and states how many more may fail.
func (r *signers) detail(f *Facts) string {
	var sentences []string
	if summary := r.Summary(); summary != "" {
		sentences = append(sentences, sentence(summary))
	}
	if names := r.warned(); len(names) > 0 {
		sentences = append(sentences, sentence(list(names, "and")+byNumber(len(names), " needs", " need")+" attention"))
	}
	if len(f.Unknown) > 0 {
		sentences = append(sentences, f.unknownPods())
	}
	margin := r.spare() + " can fail without halting the chain."
	if r.Faults == 0 {
		margin = r.danger()
	}
	return strings.Join(append(sentences, margin), " ")
}

// spare describes how many may fail.
func (r *signers) spare() string {
	all, faults, set := r.complete(), r.Faults, ""
	if r.External > 0 {
		set = fmt.Sprintf(" of the %d in the set", len(r.census.Set.Members))
	}
	switch {
	case all && set == "" && len(r.Problems()) > 0: // "them" would refer to the validators just named
		return "Any " + byNumber(faults, "one validator", fmt.Sprintf("%d validators", faults))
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
func (r *signers) danger() string {
	if names := r.newcomers(); len(names) > 0 {
		return "Until " + list(names, "and") + byNumber(len(names), " is", " are") + " verified to be signing, no other validator may fail."
	}
	switch {
	case len(r.Reliable) == 1 && r.ExternalSigning == 1:
		return "The chain continues unless its external validator fails."
	case len(r.Reliable) == 1 && r.complete():
		return "If it fails, the chain halts."
	case r.noneMayFail() && !r.complete():
		return "If one more validator fails, the chain halts."
	case r.noneMayFail():
		return "If any validator fails, the chain halts."
	}
	return r.strong() + " Any one of the others can fail without halting the chain."
}

// unverified returns the new members whose signatures do not count for the margin yet.
func (r *signers) unverified() []member {
	return slices.DeleteFunc(slices.Clone(r.members), func(m member) bool { return !m.Unverified })
}

// newcomers returns the unverified members, if their power is all that the margin lacks.
func (r *signers) newcomers() []string {
	power, unverified := r.ReliablePower(), r.unverified()
	for _, m := range unverified {
		power.Live += m.Power
	}
	if len(r.Reliable) == 0 || !power.MayStop(r.Reliable[len(r.Reliable)-1].Power) {
		return nil
	}
	return namesOf(unverified)
}

// strong names those who can stop the chain alone.
func (r *signers) strong() string {
	var names []string
	vital := r.vital()
	for _, v := range vital {
		for _, m := range r.members {
			if m.Address == v.Address {
				names = append(names, m.Name)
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
		return names[0] + " has " + share(vital[0].Power, r.Power.Total) + " of the voting power."
	}
	return "Each of these can halt the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// halt describes why no block comes, as far as the pods show.
func (r *signers) halt(f *Facts) string {
	said := "No new block for " + age(f.Now.Sub(f.Chain.GrewAt)) + "."
	switch {
	case f.Pods == nil:
		return said + " More than a third of the voting power is offline, or the nodes cannot reach each other."
	case r.ReadyPower.OK():
		return said + " The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."
	case len(f.Unknown) > 0:
		return said + " " + f.unknownPods()
	case r.ReadyPower.Live == 0:
		return said + " No validator pod is ready."
	}
	return said + " The ready pods have only " + share(r.ReadyPower.Live, r.ReadyPower.Total) + " of the voting power."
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
	switch {
	case !r.Observed:
		return said
	case r.State == verdict.Halted:
		return said + " At the last update, the chain was halted."
	}
	signing := r.signing(past)
	return said + " At the last update, " + strings.ToLower(signing[:1]) + signing[1:] + "."
}

// bar returns the voting power: that of the signing members, or of the ready pods of a halted chain.
func (r *signers) bar(f *Facts, s state) *Power {
	lacksPods := s == chainHalted && f.Pods != nil && len(f.Unknown) == 0 && !r.ReadyPower.OK()
	if s != producing && !lacksPods || r.Power.Total == 0 {
		return nil
	}
	live, power := r.Reliable, r.ReliablePower()
	if lacksPods {
		live, power = r.Ready, r.ReadyPower
	}
	p := &Power{Live: []int64{}, Faults: r.Faults, Needed: "blocks need over ⅔ of the voting power", Spare: room(power)}
	if power.OK() && r.noneMayFail() {
		p.Spare = "no validator to spare"
	}
	for _, m := range r.census.Set.Members {
		if slices.ContainsFunc(live, func(other chain.Member) bool { return other.Address == m.Address }) {
			p.Live = append(p.Live, m.Power)
		} else {
			p.Silent = append(p.Silent, m.Power)
		}
	}
	slices.Sort(p.Live)
	slices.Sort(p.Silent)
	return p
}

// room describes how much power may fail, or is missing.
func room(p quorum.Power) string {
	if p.OK() {
		return fmt.Sprintf("%d %% to spare", 100*p.Margin()/p.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(p.Live)/float64(p.Total))))
}
