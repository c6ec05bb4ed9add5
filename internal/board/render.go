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
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file turns the collected data into the dashboard's headline and its explanation: how many validators are
// signing, and how many more can fail before the chain halts. An external validator is one that Rollcall does not
// manage.

// Render builds the view of a network from its observed state. It has no side effects. The page and the status command
// both use it, so they describe a network in the same words.
func Render(f *Facts) View {
	vnet, signing := f.Network, signingStatusOf(f)
	pageStatus := signing.refineState(f.pageState())
	health := signing.Verdict
	if pageStatus != producing && pageStatus != chainHalted && pageStatus != signersUnknown {
		health = network.EvaluateHealth(vnet, nil, verdict.Options{})
	}
	view := View{
		Version:          pageVersion,
		Subtitle:         fmt.Sprintf("%s in %s, chain %s", vnet.Name, vnet.Namespace, textfile.Line(vnet.Spec.Chain.ChainID)),
		Verdict:          health,
		State:            health.State,
		Severity:         SeverityUnknown,
		LatestBlock:      describeBlock(f, pageStatus),
		Advice:           advise(f, signing, pageStatus),
		CurrentOperation: describeCurrentOperation(f, signing),
		Conditions:       describeConditions(f, health),
		History:          pastOperations(f),
		ScaleCommand:     f.CommandContext.Line(remedy.ScaleN()),
		RestartCommand:   f.CommandContext.Line(f.RestartCommand),
	}
	view.showFailureOnce(f)
	switch pageStatus {
	case loading:
		view.Headline, view.Detail = "Loading", "Querying the chain nodes for signatures."
	case noValidators:
		view.Headline, view.Detail = "No validators recorded yet", "Rollcall has not run on this network yet."
	case unsupported:
		view.Headline, view.Detail = "Signing status unknown", f.Chain.UnsupportedReason+" The last recorded status is shown below."
	case noResponse:
		view.Headline, view.Detail = "Signing status unknown", "No chain node returned a valid response. The last recorded status is shown below."
		if slices.ContainsFunc(f.Chain.Errs, apierrors.IsForbidden) {
			view.Detail = "Permission to query the chain nodes is missing. The last recorded status is shown below."
		}
	case signersUnknown:
		view.Headline, view.Detail = "Signing status unknown", capitalize(asSentence(health.WhyUnknown()))
	case stale:
		view.Headline, view.Detail = "This data is "+formatDuration(f.Now.Sub(f.oldestReadAt()))+" old", f.describeStale(signing)
		view.SpokenHeadline = "This data is stale"
	case chainHalted:
		view.Severity, view.Headline, view.Detail = SeverityCritical, "The chain is halted", signing.describeHalt(f)
	case producing:
		view.Severity = signing.severity()
		view.Headline = signing.describeSigning(presentTense) + signing.headlineSuffix()
		view.Detail = signing.describeDetail(f)
	}
	if found, halted := census.UpgradeFinding(vnet, f.Chain.Height); halted && pageStatus == chainHalted {
		view.Headline = capitalize(textfile.Line(found.Message))
		view.Detail = "It resumes once more than two thirds of the voting power run the new binary."
	}
	if view.SpokenHeadline == "" {
		view.SpokenHeadline = view.Headline
	}
	view.Title = view.Headline + " · " + vnet.Name
	view.Power, view.Domains = signing.powerBar(f, pageStatus), failureDomains(f, signing, pageStatus)
	addValidators(&view, f, signing, pageStatus)
	view.addFollowers(f, pageStatus)
	return view
}

// refineState corrects the page state "producing" if the signatures show a halt, or do not show which validators are
// signing.
func (s *signingStatus) refineState(pageStatus pageState) pageState {
	switch {
	case pageStatus != producing:
		return pageStatus
	case s.State == verdict.Halted:
		return chainHalted
	case !s.SignersKnown:
		return signersUnknown
	}
	return pageStatus
}

// RenderCensus builds the view from a census that the caller has taken itself, as the status command does.
func RenderCensus(vnet *v1alpha1.ValidatorNetwork, c *census.Census, lockStatus *lock.HolderState) View {
	return Render(&Facts{
		Now: c.TakenAt, PollingSince: c.TakenAt, Network: vnet, NetworkReadAt: c.TakenAt, Lock: lockStatus,
		Pods: c.NodeStates.Pods(), NodesInUnreadableClusters: c.NodeStates.UnreadableNodes(),
		FollowerProblems: followerProblemsFromCensus(c), providedCensus: c,
		Chain: ChainObservation{
			RespondedAt: c.TakenAt, Height: c.Height, LastBlockAt: c.BlockTime, BlockInterval: c.BlockInterval,
			Stopped: c.Progress != census.ChainProducing, Idle: c.Progress == census.ChainAwaitingTx, Set: c.ConsensusSet, Commits: c.Commits,
		},
	})
}

// WithUnknownHealth returns the view for a caller that has failed to take its own census. The view still shows the signatures, but does
// not report the network as healthy. The signatures can look fine even if the census has failed because the nodes disagree about the
// chain.
func (view View) WithUnknownHealth() View {
	if view.State == verdict.Healthy {
		view.Verdict.State, view.Verdict.Reason = verdict.Unknown, verdict.ReasonNoCensus
		view.State, view.Severity, view.Detail = verdict.Unknown, SeverityUnknown, "The network's health is unknown, because the other checks have failed."
	}
	return view
}

// describeBlock describes the latest block.
func describeBlock(f *Facts, pageStatus pageState) string {
	observed, label := f.Chain, fmt.Sprintf("block %d", f.Chain.Height)
	switch {
	case observed.Height == 0 && f.Network.Status.Height > 0:
		return fmt.Sprintf("recorded at block %d", f.Network.Status.Height)
	case observed.Height == 0:
		return ""
	case pageStatus == chainHalted || pageStatus == stale || pageStatus == signersUnknown:
		return label + ", " + formatDuration(f.Now.Sub(observed.LastBlockAt)) + " ago"
	case observed.Idle:
		return label + ", waiting for a transaction"
	case observed.BlockInterval > 0:
		return label + ", one every " + formatBlockInterval(observed.BlockInterval)
	}
	return label
}

// tense has the forms of "to sign" in one grammatical tense.
type tense struct{ plural, singular, negatedSingular string }

var (
	presentTense = tense{"are signing", "is signing", "is not signing"}
	pastTense    = tense{"were signing", "was signing", "was not signing"}
)

// describeSigning describes how many of the validators that should sign do so.
func (s *signingStatus) describeSigning(verb tense) string {
	signingCount, expected := s.Count(verdict.Signing), s.ExpectedSignerCount()
	onlySubject := "The only validator"
	allSubject := fmt.Sprintf("All %d validators", expected)
	countedSubject := fmt.Sprintf("%d validators", expected)
	if s.ExternalCount > 0 {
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
		return onlySubject + " " + verb.negatedSingular
	case signingCount == expected:
		return allSubject + " " + verb.plural
	case signingCount == 0:
		return "None of the " + countedSubject + " " + verb.singular
	case signingCount == 1:
		return "1 of " + countedSubject + " " + verb.singular
	}
	return fmt.Sprintf("%d of %s %s", signingCount, countedSubject, verb.plural)
}

func (s *signingStatus) severity() Severity {
	switch {
	case s.State == verdict.Unknown:
		return SeverityUnknown
	case s.State == verdict.Healthy && s.TolerableFailures > 0:
		return SeverityHealthy
	}
	return SeverityWarning
}

// headlineSuffix returns the end of the headline, such as ", but one must not fail". It states the most important fact
// that the number of signers does not show.
func (s *signingStatus) headlineSuffix() string {
	joining, unverified := s.Count(verdict.Joining), len(s.unverifiedValidators())
	warnedCount, criticalCount := len(s.namesWithWarnings()), len(s.criticalValidators())
	hasMargin := s.TolerableFailures > 0 || len(s.VerifiedSigners) < 2
	switch {
	case joining > 0:
		return fmt.Sprintf(", %d %s joining", joining, pluralize(joining, "is", "are"))
	case unverified > 0:
		return fmt.Sprintf(", %d %s not verified yet", unverified, pluralize(unverified, "is", "are"))
	case hasMargin && warnedCount > 0:
		return fmt.Sprintf(", but %d %s attention", warnedCount, pluralize(warnedCount, "needs", "need"))
	case hasMargin:
		return ""
	case criticalCount == 1:
		return ", but one must not fail"
	case !s.isEveryValidatorCritical():
		return fmt.Sprintf(", but %d must not fail", criticalCount)
	case !s.isFullSetSigning():
		return ", and no other may fail"
	}
	return ", and none may fail"
}

// describeDetail names the validators that have a problem, and states how many more can fail without halting the chain.
func (s *signingStatus) describeDetail(f *Facts) string {
	var sentences []string
	if summary := s.FailureSummary(); summary != "" {
		sentences = append(sentences, asSentence(summary))
	}
	if names := s.namesWithWarnings(); len(names) > 0 {
		sentences = append(sentences, asSentence(joinNames(names, "and")+pluralize(len(names), " needs", " need")+" attention"))
	}
	if len(f.NodesInUnreadableClusters) > 0 {
		sentences = append(sentences, f.describeUnknownPods())
	}
	margin := s.describeTolerance() + " can fail without halting the chain."
	if s.TolerableFailures == 0 {
		margin = s.describeRisk()
	}
	return strings.Join(append(sentences, margin), " ")
}

// describeTolerance returns the subject of a sentence on how many validators can fail, such as "Any one of them".
func (s *signingStatus) describeTolerance() string {
	allSigning, tolerable, setSuffix := s.isFullSetSigning(), s.TolerableFailures, ""
	if s.ExternalCount > 0 {
		setSuffix = fmt.Sprintf(" of the %d in the set", len(s.census.ConsensusSet.Members))
	}
	switch {
	case allSigning && setSuffix == "" && len(s.ValidatorsWithProblems()) > 0: // "them" would refer to the validators just named
		return "Any " + pluralize(tolerable, "one validator", fmt.Sprintf("%d validators", tolerable))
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
func (s *signingStatus) describeRisk() string {
	if names := s.namesNeededForFaultTolerance(); len(names) > 0 {
		return "Until " + joinNames(names, "and") + pluralize(len(names), " is", " are") +
			" verified to be signing, no other validator may fail."
	}
	switch {
	case len(s.VerifiedSigners) == 1 && s.ExternalSigningCount == 1:
		return "The chain continues unless its external validator fails."
	case len(s.VerifiedSigners) == 1 && s.isFullSetSigning():
		return "If it fails, the chain halts."
	case s.isEveryValidatorCritical() && !s.isFullSetSigning():
		return "If one more validator fails, the chain halts."
	case s.isEveryValidatorCritical():
		return "If any validator fails, the chain halts."
	}
	return s.describeCritical() + " Any one of the others can fail without halting the chain."
}

// unverifiedValidators returns the new validators that have not signed enough blocks yet to count toward the fault tolerance.
func (s *signingStatus) unverifiedValidators() []validatorStatus {
	return slices.DeleteFunc(slices.Clone(s.rows), func(m validatorStatus) bool { return !m.Unverified })
}

// namesNeededForFaultTolerance returns the names of the new validators that the chain's fault tolerance is waiting for. They have not signed
// enough blocks yet to be counted, and once they are counted, the chain can tolerate a failure. It returns nil if counting them would
// not be enough.
func (s *signingStatus) namesNeededForFaultTolerance() []string {
	power, unverified := s.VerifiedPower(), s.unverifiedValidators()
	for _, m := range unverified {
		power.Live += m.Power
	}
	// Test whether the chain would keep its quorum without its strongest validator, which is the last of VerifiedSigners.
	if len(s.VerifiedSigners) == 0 || !power.KeepsQuorumIfStopped(s.VerifiedSigners[len(s.VerifiedSigners)-1].Power) {
		return nil
	}
	return namesOf(unverified)
}

// describeCritical names the validators whose failure alone would halt the chain.
func (s *signingStatus) describeCritical() string {
	var names []string
	critical := s.criticalValidators()
	for _, v := range critical {
		for _, m := range s.rows {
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
		return names[0] + " has " + formatShare(critical[0].Power, s.Power.Total) + " of the voting power."
	}
	return "Each of these can halt the chain alone: " + strings.Join(names[:min(len(names), 3)], ", ") + "."
}

// describeHalt describes the cause of a halt, as far as the pods show it.
func (s *signingStatus) describeHalt(f *Facts) string {
	message := "No new block for " + formatDuration(f.Now.Sub(f.Chain.LastBlockAt)) + "."
	switch {
	case f.Pods == nil:
		return message + " More than a third of the voting power is offline, or the nodes cannot reach each other."
	case s.ReadyPower.HasQuorum():
		return message + " The ready pods have enough voting power, so either the nodes cannot reach each other or the chain’s application has stopped."
	case len(f.NodesInUnreadableClusters) > 0:
		return message + " " + f.describeUnknownPods()
	case s.ReadyPower.Live == 0:
		return message + " No validator pod is ready."
	}
	return message + " The ready pods have only " + formatShare(s.ReadyPower.Live, s.ReadyPower.Total) + " of the voting power."
}

// describeStale describes which source can no longer be read, and the last known state.
func (f *Facts) describeStale(signing *signingStatus) string {
	message := "The chain nodes are not responding."
	if f.timeSinceRefresh(f.NetworkReadAt) >= staleAfter {
		message = "The API server is not responding."
		if fault.HasCode(f.NetworkErr, fault.Config) {
			message = "The ValidatorNetwork can no longer be read."
		}
	}
	switch {
	case !signing.SignersKnown:
		return message
	case signing.State == verdict.Halted:
		return message + " At the last update, the chain was halted."
	}
	summary := signing.describeSigning(pastTense)
	return message + " At the last update, " + strings.ToLower(summary[:1]) + summary[1:] + "."
}

// powerBar returns the data for the bar of voting power. It counts the signing validators as live or, on a halted
// chain, the validators with ready pods.
func (s *signingStatus) powerBar(f *Facts, pageStatus pageState) *PowerBar {
	podsKnown := f.Pods != nil && len(f.NodesInUnreadableClusters) == 0
	haltedByPods := pageStatus == chainHalted && podsKnown && !s.ReadyPower.HasQuorum()
	hasBar := pageStatus == producing || haltedByPods
	if !hasBar || s.Power.Total == 0 {
		return nil
	}
	live, power := s.VerifiedSigners, s.VerifiedPower()
	if haltedByPods {
		live, power = s.ReadyValidators, s.ReadyPower
	}
	bar := &PowerBar{
		Live:              []int64{},
		TolerableFailures: s.TolerableFailures,
		ThresholdLabel:    "blocks need over ⅔ of the voting power",
		MarginLabel:       describeMargin(power),
	}
	if power.HasQuorum() && s.isEveryValidatorCritical() {
		bar.MarginLabel = "no validator to spare"
	}
	for _, m := range s.census.ConsensusSet.Members {
		if slices.ContainsFunc(live, func(other chain.SetMember) bool { return other.Address == m.Address }) {
			bar.Live = append(bar.Live, m.Power)
		} else {
			bar.NotSigning = append(bar.NotSigning, m.Power)
		}
	}
	slices.Sort(bar.Live)
	slices.Sort(bar.NotSigning)
	return bar
}

// describeMargin describes how far the live voting power is above or below two thirds.
func describeMargin(power quorum.Power) string {
	if power.HasQuorum() {
		return fmt.Sprintf("%d %% to spare", 100*power.Margin()/power.Total)
	}
	return fmt.Sprintf("%.0f %% short", math.Ceil(100*(2./3-float64(power.Live)/float64(power.Total))))
}
