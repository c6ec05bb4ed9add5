package reconciler

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// This file writes the findings of a reconciliation to the ValidatorNetwork's status. Drift is a difference between the
// desired and the observed state.

// recordDrift updates the status in any of these cases:
//   - a condition or a validator's state has changed;
//   - the spec was edited;
//   - a manifest specifies a new validator count.
//
// Every status write needs a fencing token, the number that rises whenever a run acquires the network's lock. This
// process holds no lock, so it writes with the last run's token.
func recordDrift(ctx context.Context, s *step.Session, observed *census.Census, report drift.Report, lockToken int64) error {
	drifted := len(report.Differences) > 0
	countInputs := network.CountInputs{RunningValidators: int32(observed.CurrentValidatorCount()), LockToken: lockToken}
	driftChanged := network.SetDrifted(s.Network.DeepCopy(), drifted, report.Reason(), report.Message())
	review := func(n *v1alpha1.ValidatorNetwork) bool { return reviewProgress(n, observed, report, s.Now()) }
	outdated := driftChanged ||
		review(s.Network.DeepCopy()) ||
		s.Network.Status.ObservedGeneration != s.Network.Generation ||
		network.NeedsCountSync(s.Network, countInputs) ||
		network.AreWorkloadsOutdated(s.Network) ||
		network.CensusChangesStatus(s.Network, observed)
	if !outdated {
		return nil
	}
	wasOverridden := meta.IsStatusConditionTrue(s.Network.Status.Conditions, v1alpha1.ConditionOverridden)
	token := max(s.Network.Status.Token, s.Network.Spec.Token)
	n, err := s.Store.UpdateStatusAndCount(ctx, token, countInputs, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := review(n)
		changed = network.SetDrifted(n, drifted, report.Reason(), report.Message()) || changed
		changed = changed || n.Status.ObservedGeneration != n.Generation || network.CensusChangesStatus(n, observed) || network.AreWorkloadsOutdated(n)
		network.RecordCensus(n, observed)
		return changed
	})
	if err != nil {
		return err
	}
	s.Network = n
	overridden := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionOverridden)
	if overridden != nil && overridden.Status == metav1.ConditionTrue && !wasOverridden {
		s.RecordEvent(ctx, network.EventWarning, v1alpha1.ConditionOverridden, overridden.Message)
	}
	if !driftChanged {
		return nil
	}
	if drifted {
		s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventDrifted, report.Summary())
	} else if network.KeyReturned(n) == "" { // do not report a good state while a forbidden copy of a consensus key exists
		s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventAsWanted, report.Summary())
	}
	return nil
}

// reviewProgress updates status.attempts, which counts repeated repairs, and the conditions Reconciling and Stalled. It
// reports whether they have changed.
func reviewProgress(n *v1alpha1.ValidatorNetwork, observed *census.Census, report drift.Report, now time.Time) bool {
	retryExpired := network.FinalizeFailureIfRetryOverdue(n, now)
	upgradeWithdrawn := upgrade.ClearStalledIfWithdrawn(n, observed)
	attemptsChanged := network.PruneAttempts(n, report.NeededOperations, report.StallAdvice)
	if last := n.Status.LastOperation; last != nil && strings.HasPrefix(last.Reason, step.DriftReasonPrefix) && !slices.Contains(report.NeededOperations, last.Type) {
		attemptsChanged = network.ClearTransientStall(n) || attemptsChanged
	}
	// If a repair is about to start, record its attempt in this write, so that recordAttempt need not write again.
	if report.Repair != nil && report.Backoff == 0 {
		network.BeginAttempt(n, report.Work)
	}
	findings := observed.KeyFindings(n)
	// A finding is a Secret whose consensus key is not the validator's key. The condition Stalled may still show the
	// failure of an earlier run, whose message does not mention the Secret. If the findings are the only drift, clear
	// that failure, so that SetStalledForKeyMismatches can report the findings in its place.
	if len(findings) > 0 && len(findings) == len(report.Differences) {
		network.ClearStallForKeyMismatch(n)
	}
	keysChanged := network.SetStalledForKeyMismatches(n, findings)
	rolloutChanged := network.SetRolloutConditions(n, report.Rollout)
	return retryExpired || upgradeWithdrawn || attemptsChanged || keysChanged || rolloutChanged
}

// recordAttempt records in status.attempts that a repair is about to be repeated. An error is only logged, because it
// must not delay the repair.
func recordAttempt(ctx context.Context, s *step.Session, repairID network.RepairID) {
	begin := func(n *v1alpha1.ValidatorNetwork) bool { return network.BeginAttempt(n, repairID) }
	if !begin(s.Network.DeepCopy()) {
		return
	}
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), begin)
	if err == nil {
		s.Network = n
	} else if !fault.HasCode(err, fault.LockLost) {
		s.Log.Warn("cannot record the attempt", "error", err)
	}
}

// recordUnreachable sets Ready to false if the chain's state could not be read because of its nodes: none responds,
// none is synced, or they disagree. Other causes, such as a missing Secret, show nothing about the chain and are not
// recorded. It returns only the error of the write.
func recordUnreachable(ctx context.Context, s *step.Session, cause error, secretKeys map[int]string) error {
	if ctx.Err() != nil || !errors.Is(cause, census.ErrNoConsensusData) {
		return nil //nolint:nilerr // the caller reports the cause
	}
	const chainHalted = true // treat an unreachable chain as halted: no transaction can be sent to it
	message, changed := step.ErrorLine(cause), false
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		retryExpired := network.FinalizeFailureIfRetryOverdue(n, s.Now())
		keysChanged := network.RecordKeyMismatches(n, secretKeys)
		stalledChanged := network.SetStalledForKeyMismatches(n, census.RecordedKeyFindings(n, chainHalted))
		changed = network.RecordUnreachable(n, message)
		return changed || retryExpired || keysChanged || stalledChanged
	})
	switch {
	case fault.HasCode(err, fault.LockLost):
		return nil // a run has acquired the lock meanwhile, and updates the status itself
	case err != nil:
		return err
	}
	s.Network = n
	if changed {
		s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventChainUnreachable, message)
	}
	return nil
}
