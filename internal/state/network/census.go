package network

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file writes a census to the status. status.roster has one entry for each validator, identified by its ordinal.

// RecordCensus writes a census to the status: status.roster, the counters and the Ready condition.
func RecordCensus(n *v1alpha1.ValidatorNetwork, observed *census.Census) {
	status, health := &n.Status, EvaluateHealth(n, observed, verdict.Options{})
	status.Height, status.Block, status.Validators = observed.Height, observed.BlockToRecord(), 0
	if observed.NodeStates.SharedStatefulSet != nil { // if each validator has its own workload, the pods have no common selector
		status.Selector = metav1.FormatLabelSelector(observed.NodeStates.SharedStatefulSet.Spec.Selector)
	}
	skipped := observed.NodeStates.Layout.SkippedValidators() // computed once, because it visits every validator
	for _, validator := range observed.Validators {
		entry := EnsureRosterEntry(n, validator.Ordinal)
		entry.Address, entry.Operator = validator.Identity.Address, validator.Identity.Operator
		entry.State, entry.Power = v1alpha1.BondState(validator.StakingRecord.Status), validator.Power()
		entry.Signing = health.Get(validator.Ordinal).IsSigning()
		entry.KeyMismatch = validator.KeyMismatch
		recordPlacement(entry, observed, validator)
		// The status may hold a transaction that Rollcall has prepared for a user to sign offline. Mark it as obsolete if
		// the validator no longer needs it, such as an unjail transaction for a validator that is no longer jailed.
		expirePrepared(n, validator)
		recordHeights(entry, observed, validator)
		if entry.ChangeRequested && entry.InFlight == nil {
			isMember := slices.Contains(status.Members, observed.NodeStates.Layout.Name(validator.Ordinal))
			entry.ChangeRequested = census.StakeDiffers(validator.StakingRecord.Status, isMember)
		}
		// A retired validator (removed by name) does not count even if it has a pod. Neither does a skipped validator, which
		// is not meant to be staked and only fills a gap in the ordinals.
		isExcluded := observed.NodeStates.Layout.IsRetired(validator.Ordinal) || skipped.Has(validator.Ordinal)
		if observed.MightHavePod(observed.WorkingNodeOf(validator)) && !isExcluded {
			status.Validators++
		}
	}
	recordFollowers(n, observed)
	observeRevisions(n, observed)
	pruneRollouts(n, observed.NodeStates)
	recomputeCounters(n)
	inputs := CountInputs{RunningValidators: int32(observed.CurrentValidatorCount())}
	markGenerationObserved(n, inputs)
	setReadiness(n, observed, health, inputs)
}

// recordHeights records when a validator joined or left the consensus set. SetEntry is nil while it is outside that set.
func recordHeights(entry *v1alpha1.RosterEntry, observed *census.Census, validator census.Validator) {
	// An unstaking validator has had a stake, which the chain forgets at the end of the unbonding period.
	hasJoined := entry.JoinedHeight > 0 || validator.StakingRecord.Status == chain.Unstaking
	switch {
	case validator.SetEntry != nil && (entry.JoinedHeight == 0 || entry.LeftHeight > 0):
		entry.JoinedHeight, entry.LeftHeight = observed.FirstHeightInSet(entry.Address), 0
	case validator.SetEntry == nil && hasJoined && entry.LeftHeight == 0:
		entry.LeftHeight = observed.ConsensusSet.Height - int64(observed.CommitsOutsideSet(entry.Address))
	}
	if entry.Signing || (validator.SetEntry == nil && entry.LeftHeight > 0) {
		entry.Tx = "" // the transaction has taken effect
	}
}

// RecordSigningState updates only which validators sign, whether their Secrets hold an unexpected key, the status of
// the non-validator nodes, and Ready. Unlike RecordCensus, it adds no new validator, key or stake to status.roster, so
// it is safe to call after a run has failed.
func RecordSigningState(n *v1alpha1.ValidatorNetwork, observed *census.Census) {
	health := EvaluateHealth(n, observed, verdict.Options{})
	for i := range n.Status.Roster {
		entry := &n.Status.Roster[i]
		validatorHealth := health.Get(int(entry.Ordinal))
		entry.Signing = validatorHealth.Address == entry.Address && validatorHealth.IsSigning()
		if validator := observed.Get(int(entry.Ordinal)); validator != nil && validatorHealth.Address == entry.Address {
			entry.KeyMismatch = validator.KeyMismatch
		}
	}
	recordFollowers(n, observed)
	recomputeCounters(n)
	setReadiness(n, observed, health, CountInputs{})
}

// setReadiness sets the Ready condition. status.roster and the counters must already reflect the census.
func setReadiness(n *v1alpha1.ValidatorNetwork, observed *census.Census, health verdict.Verdict, inputs CountInputs) {
	if health.State == verdict.Halted {
		SetReady(n, false, string(health.Reason), health.Failure())
		return
	}
	if !health.SignersKnown {
		SetReady(n, false, ReasonUnverified, health.WhyUnknown())
		return
	}
	if unreadableNodes := observed.NodeStates.UnreadableNodes(); len(unreadableNodes) > 0 {
		cause := observed.NodeStates.ByOrdinal[unreadableNodes[0]].NoPodReason
		SetReady(n, false, v1alpha1.ReasonClusterUnknown,
			fmt.Sprintf("%s; %d of %d validators are signing", cause, health.Count(verdict.Signing), health.ExpectedSignerCount()))
		return
	}
	ready, reason, message := computeReadiness(n, inputs)
	if failure := health.Failure(); failure != "" && (ready || reason == ReasonNotAllSigning) {
		ready, reason, message = false, ReasonNotAllSigning, describeCounts(n, inputs)+"; "+failure
	}
	var stuck []string
	for _, v := range health.Validators {
		if v.Finding.Reason == census.ReasonStuck {
			stuck = append(stuck, observed.DisplayName(v.Ordinal))
		}
	}
	if reason == ReasonNotAllSigning && len(stuck) > 0 {
		reason, message = string(census.ReasonStuck), "the chain continues, but the node of "+fault.JoinNames(stuck)+" is stuck; "+message
	}
	SetReady(n, ready, reason, message)
}

// Reasons of the Ready condition, besides census.ReasonHalted and census.ReasonStuck.
const (
	// ReasonAllSigning: all desired validators are in the consensus set and sign.
	ReasonAllSigning = v1alpha1.ReasonAllSigning
	// ReasonNotAllSigning: the validators that run, are in the consensus set or sign differ from the desired validators.
	ReasonNotAllSigning = v1alpha1.ReasonNotAllSigning
	// ReasonTransitionPending: a pod restart is in progress.
	ReasonTransitionPending = v1alpha1.ReasonTransitionPending
	// ReasonTransactionPending: the outcome of a transaction is not known yet.
	ReasonTransactionPending = v1alpha1.ReasonTransactionPending
	// ReasonUnreachable: the chain cannot be queried, because no node responds or none is synced.
	ReasonUnreachable = v1alpha1.ReasonChainUnreachable
	// ReasonUnverified: a run has failed and the chain has not been checked since, or the check did not show who signs.
	ReasonUnverified = v1alpha1.ReasonUnverified
)

// CensusChangesStatus reports whether recording a census would change Ready, a counter or a validator's
// state. A new height or voting power alone is no change: a healthy network causes no writes.
func CensusChangesStatus(n *v1alpha1.ValidatorNetwork, observed *census.Census) bool {
	after := n.DeepCopy()
	RecordCensus(after, observed)
	oldStatus, newStatus := &n.Status, &after.Status
	countersDiffer := oldStatus.Validators != newStatus.Validators || oldStatus.Bonded != newStatus.Bonded ||
		oldStatus.Signing != newStatus.Signing || oldStatus.Jailed != newStatus.Jailed
	if countersDiffer || !equality.Semantic.DeepEqual(oldStatus.Followers, newStatus.Followers) {
		return true
	}
	if !maps.Equal(oldStatus.ProvenRevisions, newStatus.ProvenRevisions) {
		return true
	}
	for _, oldEntry := range oldStatus.Roster {
		newEntry := RosterEntryOf(after, int(oldEntry.Ordinal))
		if newEntry.State != oldEntry.State || newEntry.Signing != oldEntry.Signing || newEntry.ChangeRequested != oldEntry.ChangeRequested ||
			newEntry.Cluster != oldEntry.Cluster || newEntry.KeyMismatch != oldEntry.KeyMismatch {
			return true
		}
	}
	oldReady := meta.FindStatusCondition(oldStatus.Conditions, v1alpha1.ConditionReady)
	newReady := meta.FindStatusCondition(newStatus.Conditions, v1alpha1.ConditionReady)
	if oldReady == nil {
		return true
	}
	return oldReady.Status != newReady.Status || oldReady.Reason != newReady.Reason || oldReady.Message != newReady.Message
}

// RecordUnreachable records that the chain cannot be queried, so no validator is known to sign. It returns
// false if that is already recorded. It keeps the first cause, because the wording varies between attempts.
func RecordUnreachable(n *v1alpha1.ValidatorNetwork, cause string) bool {
	// The Stalled condition shows that Rollcall cannot continue until a user acts. Suppose that the restart of validator-2
	// is stalled, and a user starts an operation. The operation clears the condition, and is then killed. The restart
	// still needs the user, but the condition no longer shows that. The periodic reconciliation would set the condition
	// again after it has queried the chain, but the chain is unreachable. So this function sets the condition.
	becameStalled := !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled) && setStalledIfTransitionStalled(n)
	ready := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady)
	if ready != nil && ready.Reason == ReasonUnreachable && ready.ObservedGeneration == n.Generation {
		return becameStalled
	}
	for i := range n.Status.Roster {
		n.Status.Roster[i].Signing = false
	}
	recomputeCounters(n)
	SetReady(n, false, ReasonUnreachable, clipMessage(cause))
	return true
}

// DescribeTransitions lists the node restarts in progress, such as "restart of validator-2"; empty if there
// are none.
func DescribeTransitions(n *v1alpha1.ValidatorNetwork) string {
	const maxListed = 5
	var descriptions []string
	layout := roster.LayoutOf(n)
	for _, ordinal := range NodesInBlockingTransition(n) {
		descriptions = append(descriptions, strings.ToLower(string(TransitionOf(n, ordinal).Kind))+" of "+layout.Name(ordinal))
	}
	if len(descriptions) > maxListed {
		descriptions = append(descriptions[:maxListed], fmt.Sprintf("and %d more", len(descriptions)-maxListed))
	}
	return strings.Join(descriptions, ", ")
}

// recomputeCounters recomputes the status counters from status.roster. Every status write of a run calls it, so Ready
// becomes false in the same write that records a transition.
func recomputeCounters(n *v1alpha1.ValidatorNetwork) {
	status := &n.Status
	if len(status.Roster) == 0 {
		return
	}
	status.Bonded, status.Signing, status.Jailed = 0, 0, 0
	for i := range status.Roster {
		entry := &status.Roster[i]
		if inConsensusSet := entry.JoinedHeight > 0 && entry.LeftHeight == 0; inConsensusSet {
			status.Bonded++
		} else {
			entry.Signing = false
		}
		if entry.Signing {
			status.Signing++
		}
		if state := chain.Status(entry.State); state == chain.Jailed || state == chain.Tombstoned {
			status.Jailed++
		}
	}
	ready := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReady)
	canOverwriteReady := ready != nil && (ready.Status == metav1.ConditionTrue || ready.Reason == ReasonTransitionPending)
	if pending := DescribeTransitions(n); pending != "" && canOverwriteReady {
		SetReady(n, false, ReasonTransitionPending, "in progress: "+pending)
	}
}

// markNotReadyAfterFailure updates observedGeneration and Ready after a failed run, without querying the chain. Stored
// values can show that the network is not ready, but never that it is ready.
func markNotReadyAfterFailure(n *v1alpha1.ValidatorNetwork, inputs CountInputs) {
	markGenerationObserved(n, inputs)
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); c != nil && chainIsDown(c.Reason) {
		return
	}
	ready, reason, message := computeReadiness(n, inputs)
	if ready {
		reason, message = ReasonUnverified, "a run has failed and the chain has not been checked since; the next reconciliation or run checks it"
	}
	SetReady(n, false, reason, message)
}

// markGenerationObserved sets every observedGeneration to the current generation. Clients wait for that after they edit
// the spec. It also updates the Overridden condition.
func markGenerationObserved(n *v1alpha1.ValidatorNetwork, inputs CountInputs) {
	status := &n.Status
	status.ObservedGeneration = n.Generation
	for i := range status.Conditions {
		status.Conditions[i].ObservedGeneration = n.Generation
	}
	setOverridden(n, inputs)
}

// computeReadiness compares the roster and the counters with the desired validators.
func computeReadiness(n *v1alpha1.ValidatorNetwork, inputs CountInputs) (ready bool, reason, message string) {
	if pending := DescribeTransitions(n); pending != "" {
		return false, ReasonTransitionPending, "in progress: " + pending
	}
	if withPendingTx := ValidatorsWithTxInFlight(n); len(withPendingTx) > 0 {
		return false, ReasonTransactionPending, "a transaction may still be included for " + fault.JoinNames(roster.LayoutOf(n).Names(withPendingTx))
	}
	status, desiredCount := &n.Status, TargetCount(n, inputs)
	// The error means that the network lists too few validators. The operation that selects the validators reports it.
	desired, _ := roster.LayoutOf(n).ValidatorsForCount(int(desiredCount))
	// A validator whose key has moved to another ValidatorNetwork does not sign here. It can have a pod, but needs none.
	movedCount := len(desired) - len(desired.Without(census.ValidatorsWithMovedKey(n)))
	localCount := desiredCount - int32(movedCount)
	podsMatch := localCount <= status.Validators && status.Validators <= desiredCount
	if podsMatch && status.Bonded == localCount && status.Signing == localCount {
		return true, ReasonAllSigning, fmt.Sprintf("all %d validators are in the consensus set and signing", localCount)
	}
	return false, ReasonNotAllSigning, describeCounts(n, inputs)
}

func describeCounts(n *v1alpha1.ValidatorNetwork, inputs CountInputs) string {
	status := &n.Status
	return fmt.Sprintf("%d desired, %d running, %d in the consensus set, %d signing",
		TargetCount(n, inputs), status.Validators, status.Bonded, status.Signing)
}

// setOverridden sets the Overridden condition, which is true if a user's manifest specifies a number of validators that
// differs from the number in effect.
func setOverridden(n *v1alpha1.ValidatorNetwork, inputs CountInputs) {
	desired := ResolveDesiredCount(n, inputs)
	if desired.OverriddenManifest != nil {
		setConditionWithAdvice(n, v1alpha1.ConditionOverridden, true, v1alpha1.ReasonManifestSaysAnother, desired.Advice(n))
		return
	}
	if meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionOverridden) {
		setCondition(n, v1alpha1.ConditionOverridden, false, v1alpha1.ReasonAsWanted, "no manifest specifies a different count")
	}
}

// DropUnstartedValidators removes from status.roster the validators whose identity was recorded, but that were never
// started: their bond state was never recorded, they have no pod, and they have no stake. It reports whether it removed
// any.
func DropUnstartedValidators(n *v1alpha1.ValidatorNetwork, observed *census.Census) (changed bool) {
	for _, validator := range observed.Validators {
		e := RosterEntryOf(n, validator.Ordinal)
		if e == nil || e.State != bondUnknown {
			continue
		}
		nothingPending := e.Transition == nil && e.InFlight == nil
		unstaked := validator.SetEntry == nil && validator.StakingRecord.Status == chain.Unstaked
		if nothingPending && validator.Pod == nil && unstaked {
			n.Status.Roster = slices.DeleteFunc(n.Status.Roster, func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == validator.Ordinal })
			changed = true
		}
	}
	return changed
}
