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

// This file turns the collected data into the dashboard's headline and its explanation: how many validators are
// signing, and how many more can fail before the chain halts. An external validator is one that Rollcall does not
// manage.

// Render builds the view of a network from its observed state. It has no side effects. The page and the status command
// both use it, so they describe a network in the same words.
func Render(f *Facts) View {
	vnet, signing := f.Network, signersOf(f)
	pageStatus := signing.refine(f.state())
	health := signing.Verdict
	if pageStatus != producing && pageStatus != chainHalted && pageStatus != signersUnknown {
		health = network.Verdict(vnet, nil, verdict.Options{})
	}
	view := View{
		Version: pageVersion, Where: fmt.Sprintf("%s in %s, chain %s", vnet.Name, vnet.Namespace, sanitize(vnet.Spec.Chain.ChainID)),
		Verdict: health, State: health.State, Severity: Unsure, Block: describeBlock(f, pageStatus),
		Advice: advise(f, signing, pageStatus), Work: describeWork(f, signing), Conditions: conditions(f, health), History: history(f),
	}
	view.showFailureOnce(f)
	switch pageStatus {
	case loading:
		view.Headline, view.Detail = "Loading", "Querying the chain nodes for signatures."
	case noValidators:
		view.Headline, view.Detail = "No validators recorded yet", "Rollcall has not run on this network yet."
	case unsupported:
		view.Headline, view.Detail = "Signing status unknown", f.Chain.Unsupported+" The last recorded status is shown below."
	case noResponse:
		view.Headline, view.Detail = "Signing status unknown", "No chain node returned a valid response. The last recorded status is shown below."
		if slices.ContainsFunc(f.Chain.Errs, apierrors.IsForbidden) {
			view.Detail = "The board lacks permission to query the chain nodes. The last recorded status is shown below."
		}
	case signersUnknown:
		view.Headline, view.Detail = "Signing status unknown", capitalize(sentence(health.WhyUnknown()))
	case stale:
		view.Headline, view.Detail = "This data is "+age(f.Now.Sub(f.readAt()))+" old", f.describeStale(signing)
		view.Aloud = "This data is stale"
	case chainHalted:
		view.Severity, view.Headline, view.Detail = Bad, "The chain is halted", signing.describeHalt(f)
	case producing:
		view.Severity, view.Headline, view.Detail = signing.severity(), signing.signing(present)+signing.caveat(), signing.detail(f)
	}
	if found, halted := census.UpgradeFinding(vnet, f.Chain.Height); halted && pageStatus == chainHalted {
		view.Headline = capitalize(sanitize(found.Message))
		view.Detail = "It resumes once more than two thirds of the voting power run the new binary."
	}
	if view.Aloud == "" {
		view.Aloud = view.Headline
	}
	view.Title = view.Headline + " · " + vnet.Name
	view.Power, view.Domains = signing.powerBar(f, pageStatus), failureDomains(f, signing, pageStatus)
	addValidators(&view, f, signing, pageStatus)
	view.addFollowers(f, pageStatus)
	return view
}

// refineState corrects the page state "producing" if the signatures show a halt, or do not show which validators are
// signing.
func (s *signers) refine(pageStatus state) state {
	switch {
	case pageStatus != producing:
		return pageStatus
	case s.State == verdict.Halted:
		return chainHalted
	case !s.Observed:
		return signersUnknown
	}
	return pageStatus
}

// RenderCensus builds the view from a census (the observed state of all validators and their pods) that the caller has
// taken itself, as the status command does.
func RenderCensus(vnet *v1alpha1.ValidatorNetwork, c *census.Census, lockStatus *lock.Standing) View {
	return Render(&Facts{
		Now: c.Taken, Since: c.Taken, Network: vnet, NetworkAt: c.Taken, Lock: lockStatus, Pods: c.Units.Pods(), Unknown: c.Units.Unknown(),
		Followers: followersOf(c), census: c,
		Chain: Chain{
			RespondedAt: c.Taken, Height: c.Height, LastBlockAt: c.BlockTime, Interval: c.Interval,
			Stopped: c.Progress != census.Producing, Idle: c.Progress == census.AwaitingTx, Set: c.Set, Commits: c.Commits,
		},
	})
}

// WithUnknownHealth returns the view for a caller that has failed to take its own census. It keeps the signatures, but
// does not report the network as healthy, because a census also fails if the nodes disagree about the chain.
func (view View) Incomplete() View {
	if view.State == verdict.Healthy {
		view.Verdict.State, view.Verdict.Reason = verdict.Unknown, verdict.ReasonNoCensus
		view.State, view.Severity, view.Detail = verdict.Unknown, Unsure, "The network's health is unknown, because the other checks have failed."
	}
	return view
}

// describeBlock describes the latest block.
func describeBlock(f *Facts, pageStatus state) string {
	observed, label := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case observed.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case observed.Height == 0:
		return ""
	case pageStatus == chainHalted || pageStatus == stale || pageStatus == signersUnknown:
		return label + ", " + age(f.Now.Sub(observed.LastBlockAt)) + " ago"
	case observed.Idle:
		return label + ", waiting for a transaction"
	case observed.Interval > 0:
		return label + ", one every " + formatBlockInterval(observed.Interval)
	}
	return label
}

// tense has the forms of "to sign" in one grammatical tense.
type tense struct{ plural, singular, negative string }

var (
	present = tense{"are signing", "is signing", "is not signing"}
	past    = tense{"were signing", "was signing", "was not signing"}
)

// describeSigning describes how many of the validators that should sign do so.
func (s *signers) signing(verb tense) string {
	signingCount, expected := s.Count(verdict.Signing), s.Expected()
	onlySubject := "The only validator"
	allSubject := fmt.Sprintf("All %d validators", expected)
	countedSubject := fmt.Sprintf("%d validators", expected)
	if s.External > 0 {
		onlySubject = "The only managed validator"
		allSubject = fmt.Sprintf("All %d managed validators", expected)
		countedSubject = fmt.Sprintf("%d managed validators", expected)
	}
	switch {
	case expected == 0:
		return "No validator is in the set"
	case expected == 1 && signingCount == 1:
		return onlySubject + " " + verb.singular
	case expected == 1:
		return onlySubject + " " + verb.negative
	case signingCount == expected:
		return allSubject + " " + verb.plural
	case signingCount == 0:
		return "None of the " + countedSubject + " " + verb.singular
	case signingCount == 1:
		return "1 of " + countedSubject + " " + verb.singular
	}
	return fmt.Sprintf("%d of %s %s", signingCount, countedSubject, verb.plural)
}

func (s *signers) severity() Severity {
	switch {
	case s.State == verdict.Unknown:
		return Unsure
	case s.State == verdict.Healthy && s.Faults > 0:
		return Fine
	}
	return Thin
}

// headlineSuffix returns the end of the headline, such as ", but one must not fail". It states the most important fact
// that the number of signers does not show.
func (s *signers) caveat() string {
	joining, unverified := s.Count(verdict.Joining), len(s.unverified())
	warnedCount, criticalCount := len(s.warned()), len(s.critical())
	hasMargin := s.Faults > 0 || len(s.Reliable) < 2
	switch {
	case joining > 0:
		return fmt.Sprintf(", %d %s joining", joining, byNumber(joining, "is", "are"))
	case unverified > 0:
		return fmt.Sprintf(", %d %s not verified yet", unverified, byNumber(unverified, "is", "are"))
	case hasMargin && warnedCount > 0:
		return fmt.Sprintf(", but %d %s attention", warnedCount, byNumber(warnedCount, "needs", "need"))
	case hasMargin:
		return ""
	case criticalCount == 1:
		return ", but one must not fail"
	case !s.noneMayFail():
		return fmt.Sprintf(", but %d must not fail", criticalCount)
	case !s.complete():
		return ", and no other may fail"
	}
	return ", and none may fail"
}

// describeDetail names the validators that have a problem, and states how many more may fail.
func (s *signers) detail(f *Facts) string {
	var sentences []string
	if summary := s.Summary(); summary != "" {
		sentences = append(sentences, sentence(summary))
	}
	if names := s.warned(); len(names) > 0 {
		sentences = append(sentences, sentence(joinNames(names, "and")+byNumber(len(names), " needs", " need")+" attention"))
	}
	if len(f.Unknown) > 0 {
		sentences = append(sentences, f.unknownPods())
	}
	margin := s.describeTolerance() + " can fail without halting the chain."
	if s.Faults == 0 {
		margin = s.describeRisk()
	}
	return strings.Join(append(sentences, margin), " ")
}

// describeTolerance returns the subject of a sentence on how many validators can fail, such as "Any one of them".
func (s *signers) describeTolerance() string {
	allSigning, tolerable, setSuffix := s.complete(), s.Faults, ""
	if s.External > 0 {
		setSuffix = fmt.Sprintf(" of the %d in the set", len(s.census.Set.Members))
	}
	switch {
	case allSigning && setSuffix == "" && len(s.Problems()) > 0: // "them" would refer to the validators just named
		return "Any " + byNumber(tolerable, "one validator", fmt.Sprintf("%d validators", tolerable))
	case allSigning && tolerable == 1 && setSuffix == "":
		return "Any one of them"
	case allSigning && setSuffix == "":
		return fmt.Sprintf("Any %d of them", tolerable)
	case allSigning && tolerable == 1:
		return "Any one" + setSuffix
	case allSigning:
		return fmt.Sprintf("Any %d%s", tolerable, setSuffix)
	case tolerable == 1:
		return "One more" + setSuffix
	}
	return fmt.Sprintf("Any %d more%s", tolerable, setSuffix)
}

// describeRisk describes which failure would halt the chain, for a network that cannot tolerate the failure of an
// arbitrary validator.
func (s *signers) describeRisk() string {
	if names := s.newcomers(); len(names) > 0 {
		return "Until " + joinNames(names, "and") + byNumber(len(names), " is", " are") +
			" verified to be signing, no other validator may fail."
	}
	switch {
	case len(s.Reliable) == 1 && s.ExternalSigning == 1:
		return "The chain continues unless its external validator fails."
	case len(s.Reliable) == 1 && s.complete():
		return "If it fails, the chain halts."
	case s.noneMayFail() && !s.complete():
		return "If one more validator fails, the chain halts."
	case s.noneMayFail():
		return "If any validator fails, the chain halts."
	}
	return s.describeCritical() + " Any one of the others can fail without halting the chain."
}

// unverifiedValidators returns the new validators that have not signed enough blocks yet to count toward the fault tolerance.
func (s *signers) unverified() []member {
	return slices.DeleteFunc(slices.Clone(s.members), func(m member) bool { return !m.Unverified })
}

// awaitedValidatorNames returns the names of the new validators that are not verified yet, if the chain will tolerate a
// failure once they are verified. Otherwise it returns nil.
func (s *signers) newcomers() []string {
	power, unverified := s.ReliablePower(), s.unverified()
	for _, m := range unverified {
		power.Live += m.Power
	}
	if len(s.Reliable) == 0 || !power.MayStop(s.Reliable[len(s.Reliable)-1].Power) {
		return nil
	}
	return namesOf(unverified)
}

// describeCritical names the validators whose failure alone would halt the chain.
func (s *signers) describeCritical() string {
	var names []string
	critical := s.critical()
	for _, v := range critical {
		for _, m := range s.members {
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
		return names[0] + " has " + share(critical[0].Power, s.Power.Total) + " of the voting power."
	}
	return "Each of these can halt the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// describeHalt describes the cause of a halt, as far as the pods show it.
func (s *signers) describeHalt(f *Facts) string {
	message := "No new block for " + age(f.Now.Sub(f.Chain.LastBlockAt)) + "."
	switch {
	case f.Pods == nil:
		return message + " More than a third of the voting power is offline, or the nodes cannot reach each other."
	case s.ReadyPower.OK():
		return message + " The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."
	case len(f.Unknown) > 0:
		return message + " " + f.unknownPods()
	case s.ReadyPower.Live == 0:
		return message + " No validator pod is ready."
	}
	return message + " The ready pods have only " + share(s.ReadyPower.Live, s.ReadyPower.Total) + " of the voting power."
}

// describeStale describes which source can no longer be read, and the last known state.
func (f *Facts) describeStale(signing *signers) string {
	message := "The chain nodes are not responding."
	if f.unrefreshedFor(f.NetworkAt) >= staleAfter {
		message = "The API server is not responding."
		if fault.Is(f.NetworkErr, fault.Config) {
			message = "The ValidatorNetwork can no longer be read."
		}
	}
	switch {
	case !signing.Observed:
		return message
	case signing.State == verdict.Halted:
		return message + " At the last update, the chain was halted."
	}
	summary := signing.signing(past)
	return message + " At the last update, " + strings.ToLower(summary[:1]) + summary[1:] + "."
}

// powerBar returns the data for the bar of voting power. It counts the signing validators as live or, on a halted
// chain, the validators with ready pods.
func (s *signers) powerBar(f *Facts, pageStatus state) *Power {
	podsKnown := f.Pods != nil && len(f.Unknown) == 0
	haltedByPods := pageStatus == chainHalted && podsKnown && !s.ReadyPower.OK()
	hasBar := pageStatus == producing || haltedByPods
	if !hasBar || s.Power.Total == 0 {
		return nil
	}
	live, power := s.Reliable, s.ReliablePower()
	if haltedByPods {
		live, power = s.Ready, s.ReadyPower
	}
	bar := &Power{Live: []int64{}, Faults: s.Faults, Needed: "blocks need over ⅔ of the voting power", Spare: describeMargin(power)}
	if power.OK() && s.noneMayFail() {
		bar.Spare = "no validator to spare"
	}
	for _, m := range s.census.Set.Members {
		if slices.ContainsFunc(live, func(other chain.Member) bool { return other.Address == m.Address }) {
			bar.Live = append(bar.Live, m.Power)
		} else {
			bar.Silent = append(bar.Silent, m.Power)
		}
	}
	slices.Sort(bar.Live)
	slices.Sort(bar.Silent)
	return bar
}

// describeMargin describes how far the live voting power is above or below two thirds.
func describeMargin(power quorum.Power) string {
	if power.OK() {
		return fmt.Sprintf("%d %% to spare", 100*power.Margin()/power.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(power.Live)/float64(power.Total))))
}
