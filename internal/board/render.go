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

// Render builds the view of a network from its observed state. It has no side effects. The page and the status command
// both use it, so they describe a network in the same words.
func Render(f *Facts) View {
	n, r := f.Network, signersOf(f)
	s := r.refine(f.state())
	v := r.Verdict
	if s != producing && s != chainHalted && s != signersUnknown {
		v = network.Verdict(n, nil, verdict.Options{})
	}
	p := View{
		Version: pageVersion, Where: fmt.Sprintf("%s in %s, chain %s", n.Name, n.Namespace, sanitize(n.Spec.Chain.ChainID)),
		Verdict: v, State: v.State, Severity: Unsure, Block: describeBlock(f, s),
		Advice: advise(f, r, s), Work: describeWork(f, r), Conditions: conditions(f, v), History: history(f),
	}
	p.showFailureOnce(f)
	switch s {
	case loading:
		p.Headline, p.Detail = "Loading", "Querying the chain nodes for signatures."
	case noValidators:
		p.Headline, p.Detail = "No validators recorded yet", "Rollcall has not run on this network yet."
	case unsupported:
		p.Headline, p.Detail = "Signing status unknown", f.Chain.Unsupported+" The last recorded status is shown below."
	case noResponse:
		p.Headline, p.Detail = "Signing status unknown", "No chain node returned a valid response. The last recorded status is shown below."
		if slices.ContainsFunc(f.Chain.Errs, apierrors.IsForbidden) {
			p.Detail = "The board lacks permission to query the chain nodes. The last recorded status is shown below."
		}
	case signersUnknown:
		p.Headline, p.Detail = "Signing status unknown", capitalize(sentence(v.WhyUnknown()))
	case stale:
		p.Headline, p.Detail = "This data is "+age(f.Now.Sub(f.readAt()))+" old", f.describeStale(r)
		p.Aloud = "This data is stale"
	case chainHalted:
		p.Severity, p.Headline, p.Detail = Bad, "The chain is halted", r.describeHalt(f)
	case producing:
		p.Severity, p.Headline, p.Detail = r.severity(), r.signing(present)+r.caveat(), r.detail(f)
	}
	if found, halted := census.UpgradeFinding(n, f.Chain.Height); halted && s == chainHalted {
		p.Headline = capitalize(sanitize(found.Message))
		p.Detail = "It resumes once more than two thirds of the voting power run the new binary."
	}
	if p.Aloud == "" {
		p.Aloud = p.Headline
	}
	p.Title = p.Headline + " · " + n.Name
	p.Power, p.Domains = r.powerBar(f, s), failureDomains(f, r, s)
	addValidators(&p, f, r, s)
	p.addFollowers(f, s)
	return p
}

// refine corrects the state producing if the signatures show a halt, or do not show which validators are signing.
func (r *signers) refine(s state) state {
	switch {
	case s != producing:
		return s
	case r.State == verdict.Halted:
		return chainHalted
	case !r.Observed:
		return signersUnknown
	}
	return s
}

// RenderCensus builds the view from a full census (a snapshot of all validators), for a caller that also prints other parts of
// that census.
func RenderCensus(n *v1alpha1.ValidatorNetwork, c *census.Census, l *lock.Standing) View {
	return Render(&Facts{
		Now: c.Taken, Since: c.Taken, Network: n, NetworkAt: c.Taken, Lock: l, Pods: c.Units.Pods(), Unknown: c.Units.Unknown(),
		Followers: followersOf(c), census: c,
		Chain: Chain{
			RespondedAt: c.Taken, Height: c.Height, LastBlockAt: c.BlockTime, Interval: c.Interval,
			Stopped: c.Progress != census.Producing, Idle: c.Progress == census.AwaitingTx, Set: c.Set, Commits: c.Commits,
		},
	})
}

// Incomplete returns the view for a caller whose own census has failed. It keeps the signatures, but does not report
// the network as healthy, because a census also fails if the nodes disagree.
func (p View) Incomplete() View {
	if p.State == verdict.Healthy {
		p.Verdict.State, p.Verdict.Reason = verdict.Unknown, verdict.ReasonNoCensus
		p.State, p.Severity, p.Detail = verdict.Unknown, Unsure, "The network's health is unknown, because the other checks have failed."
	}
	return p
}

// describeBlock describes the latest block.
func describeBlock(f *Facts, s state) string {
	c, at := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case c.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case c.Height == 0:
		return ""
	case s == chainHalted || s == stale || s == signersUnknown:
		return at + ", " + age(f.Now.Sub(c.LastBlockAt)) + " ago"
	case c.Idle:
		return at + ", waiting for a transaction"
	case c.Interval > 0:
		return at + ", one every " + formatBlockInterval(c.Interval)
	}
	return at
}

// tense has the forms of "to sign" in one grammatical tense.
type tense struct{ plural, singular, negative string }

var (
	present = tense{"are signing", "is signing", "is not signing"}
	past    = tense{"were signing", "was signing", "was not signing"}
)

// signing describes how many of the validators that should sign do so.
func (r *signers) signing(verb tense) string {
	signing, expected := r.Count(verdict.Signing), r.Expected()
	only := "The only validator"
	all := fmt.Sprintf("All %d validators", expected)
	counted := fmt.Sprintf("%d validators", expected)
	if r.External > 0 {
		only = "The only managed validator"
		all = fmt.Sprintf("All %d managed validators", expected)
		counted = fmt.Sprintf("%d managed validators", expected)
	}
	switch {
	case expected == 0:
		return "No validator is in the set"
	case expected == 1 && signing == 1:
		return only + " " + verb.singular
	case expected == 1:
		return only + " " + verb.negative
	case signing == expected:
		return all + " " + verb.plural
	case signing == 0:
		return "None of the " + counted + " " + verb.singular
	case signing == 1:
		return "1 of " + counted + " " + verb.singular
	}
	return fmt.Sprintf("%d of %s %s", signing, counted, verb.plural)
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
	joining, unverified := r.Count(verdict.Joining), len(r.unverified())
	warned, critical := len(r.warned()), len(r.critical())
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
	case critical == 1:
		return ", but one must not fail"
	case !r.noneMayFail():
		return fmt.Sprintf(", but %d must not fail", critical)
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
		sentences = append(sentences, sentence(joinNames(names, "and")+byNumber(len(names), " needs", " need")+" attention"))
	}
	if len(f.Unknown) > 0 {
		sentences = append(sentences, f.unknownPods())
	}
	margin := r.describeTolerance() + " can fail without halting the chain."
	if r.Faults == 0 {
		margin = r.describeRisk()
	}
	return strings.Join(append(sentences, margin), " ")
}

// describeTolerance returns the subject of a sentence on how many validators can fail, such as "Any one of them".
func (r *signers) describeTolerance() string {
	complete, faults, ofSet := r.complete(), r.Faults, ""
	if r.External > 0 {
		ofSet = fmt.Sprintf(" of the %d in the set", len(r.census.Set.Members))
	}
	switch {
	case complete && ofSet == "" && len(r.Problems()) > 0: // "them" would refer to the validators just named
		return "Any " + byNumber(faults, "one validator", fmt.Sprintf("%d validators", faults))
	case complete && faults == 1 && ofSet == "":
		return "Any one of them"
	case complete && ofSet == "":
		return fmt.Sprintf("Any %d of them", faults)
	case complete && faults == 1:
		return "Any one" + ofSet
	case complete:
		return fmt.Sprintf("Any %d%s", faults, ofSet)
	case faults == 1:
		return "One more" + ofSet
	}
	return fmt.Sprintf("Any %d more%s", faults, ofSet)
}

// describeRisk describes which failure would halt the chain, for a network that cannot tolerate the failure of an
// arbitrary validator.
func (r *signers) describeRisk() string {
	if names := r.newcomers(); len(names) > 0 {
		return "Until " + joinNames(names, "and") + byNumber(len(names), " is", " are") +
			" verified to be signing, no other validator may fail."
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
	return r.describeCritical() + " Any one of the others can fail without halting the chain."
}

// unverified returns the new validators that have not signed enough blocks yet to count toward the fault tolerance.
func (r *signers) unverified() []member {
	return slices.DeleteFunc(slices.Clone(r.members), func(m member) bool { return !m.Unverified })
}

// newcomers returns the names of the unverified validators, if the chain will tolerate a failure once they are
// verified.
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

// describeCritical names the validators whose failure alone would halt the chain.
func (r *signers) describeCritical() string {
	var names []string
	critical := r.critical()
	for _, v := range critical {
		for _, m := range r.members {
			if m.Address == v.Address {
				names = append(names, m.Name)
			}
		}
	}
	external := fmt.Sprintf("%d external validators", len(critical)-len(names))
	if len(critical)-len(names) == 1 {
		external = "An external validator"
	}
	if len(critical) > len(names) {
		names = append(names, external)
	}
	if len(critical) == 1 {
		return names[0] + " has " + share(critical[0].Power, r.Power.Total) + " of the voting power."
	}
	return "Each of these can halt the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// describeHalt describes the cause of a halt, as far as the pods show it.
func (r *signers) describeHalt(f *Facts) string {
	message := "No new block for " + age(f.Now.Sub(f.Chain.LastBlockAt)) + "."
	switch {
	case f.Pods == nil:
		return message + " More than a third of the voting power is offline, or the nodes cannot reach each other."
	case r.ReadyPower.OK():
		return message + " The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."
	case len(f.Unknown) > 0:
		return message + " " + f.unknownPods()
	case r.ReadyPower.Live == 0:
		return message + " No validator pod is ready."
	}
	return message + " The ready pods have only " + share(r.ReadyPower.Live, r.ReadyPower.Total) + " of the voting power."
}

// describeStale describes which source can no longer be read, and the last known state.
func (f *Facts) describeStale(r *signers) string {
	message := "The chain nodes are not responding."
	if f.unrefreshedFor(f.NetworkAt) >= staleAfter {
		message = "The API server is not responding."
		if fault.Is(f.NetworkErr, fault.Config) {
			message = "The ValidatorNetwork can no longer be read."
		}
	}
	switch {
	case !r.Observed:
		return message
	case r.State == verdict.Halted:
		return message + " At the last update, the chain was halted."
	}
	signing := r.signing(past)
	return message + " At the last update, " + strings.ToLower(signing[:1]) + signing[1:] + "."
}

// powerBar returns the data for the bar of voting power. It counts the signing validators as live or, on a halted
// chain, the validators with ready pods.
func (r *signers) powerBar(f *Facts, s state) *Power {
	podsKnown := f.Pods != nil && len(f.Unknown) == 0
	lacksPods := s == chainHalted && podsKnown && !r.ReadyPower.OK()
	if s != producing && !lacksPods || r.Power.Total == 0 {
		return nil
	}
	live, power := r.Reliable, r.ReliablePower()
	if lacksPods {
		live, power = r.Ready, r.ReadyPower
	}
	p := &Power{Live: []int64{}, Faults: r.Faults, Needed: "blocks need over ⅔ of the voting power", Spare: describeMargin(power)}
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

// describeMargin describes how far the live voting power is above or below two thirds.
func describeMargin(p quorum.Power) string {
	if p.OK() {
		return fmt.Sprintf("%d %% to spare", 100*p.Margin()/p.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(p.Live)/float64(p.Total))))
}
