package reconciler

import (
	"context"
	"errors"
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

// recordDrift writes the status when the Drifted condition, Ready or a validator's state has changed, when the spec
// was edited, or when a manifest specifies a new count. It holds no lock, so it writes with the last run's fencing
// token.
func recordDrift(ctx context.Context, s *step.Session, found *census.Census, r drift.Report, lock int64) error {
	drifted := len(r.Differences) > 0
	facts := network.Facts{Runs: int32(found.Running()), Token: lock}
	driftChanged := network.SetDrifted(s.Network.DeepCopy(), drifted, r.Reason(), r.Message())
	review := func(n *v1alpha1.ValidatorNetwork) bool { return reviewProgress(n, found, r, s.Now()) }
	outdated := driftChanged ||
		review(s.Network.DeepCopy()) ||
		s.Network.Status.ObservedGeneration != s.Network.Generation ||
		network.Unsettled(s.Network, facts) ||
		network.Changes(s.Network, found)
	if !outdated {
		return nil
	}
	wasOverridden := meta.IsStatusConditionTrue(s.Network.Status.Conditions, v1alpha1.ConditionOverridden)
	token := max(s.Network.Status.Token, s.Network.Spec.Token)
	n, err := s.Store.Settle(ctx, token, facts, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := review(n)
		changed = network.SetDrifted(n, drifted, r.Reason(), r.Message()) || changed
		changed = changed || n.Status.ObservedGeneration != n.Generation || network.Changes(n, found)
		network.Record(n, found)
		return changed
	})
	if err != nil {
		return err
	}
	s.Network = n
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionOverridden)
	if c != nil && c.Status == metav1.ConditionTrue && !wasOverridden {
		s.Event(ctx, network.Warning, v1alpha1.ConditionOverridden, c.Message)
	}
	if !driftChanged {
		return nil
	}
	if drifted {
		s.Event(ctx, network.Warning, "Drifted", r.Summary())
	} else if network.KeyReturned(n) == "" { // a copied key remains a danger even without drift
		s.Event(ctx, network.Normal, "AsWanted", r.Summary())
	}
	return nil
}

// reviewProgress updates the attempts, and the conditions Reconciling and Stalled. It reports whether they have changed.
func reviewProgress(n *v1alpha1.ValidatorNetwork, found *census.Census, r drift.Report, now time.Time) bool {
	gaveUp := network.GiveUpRetry(n, now)
	withdrawn := upgrade.ClearWithdrawn(n, found)
	reviewed := network.ReviewAttempts(n, r.Needed, r.Stalled)
	if r.Repair != nil && r.Backoff == 0 { // this saves the write of recordAttempt
		network.BeginAttempt(n, r.Work)
	}
	findings := found.KeyFindings(n)
	if len(findings) > 0 && len(findings) == len(r.Differences) {
		network.SupersedeFailure(n)
	}
	keysChanged := network.SetKeyMismatch(n, findings)
	rolloutChanged := network.SetRollout(n, r.Rollout)
	return gaveUp || withdrawn || reviewed || keysChanged || rolloutChanged
}

// recordAttempt stores the inputs of a repair that repeats an operation. A failed write must not delay the repair.
func recordAttempt(ctx context.Context, s *step.Session, w network.Work) {
	begin := func(n *v1alpha1.ValidatorNetwork) bool { return network.BeginAttempt(n, w) }
	if !begin(s.Network.DeepCopy()) {
		return
	}
	_, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), begin)
	if err != nil && !fault.Is(err, fault.LockLost) {
		s.Log.Warn("cannot record the attempt", "error", err)
	}
}

// recordUnreachable sets Ready to false if the chain's state could not be read because of its nodes: none responds,
// none is synced, or they disagree. Other causes, such as a missing Secret, show nothing about the chain and are not
// recorded. It returns only the error of the write.
func recordUnreachable(ctx context.Context, s *step.Session, cause error, secretKeys map[int]string) error {
	if ctx.Err() != nil || !errors.Is(cause, census.ErrNoWitness) {
		return nil //nolint:nilerr // the caller reports the cause
	}
	line, changed := step.Line(cause), false
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		gaveUp := network.GiveUpRetry(n, s.Now())
		noted := network.NoteSecretKeys(n, secretKeys)
		stalled := network.SetKeyMismatch(n, census.RecordedKeyFindings(n, true))
		changed = network.RecordUnreachable(n, line)
		return changed || gaveUp || noted || stalled
	})
	switch {
	case fault.Is(err, fault.LockLost):
		return nil // a run has started, and records what it finds
	case err != nil:
		return err
	}
	s.Network = n
	if changed {
		s.Event(ctx, network.Warning, v1alpha1.EventChainUnreachable, line)
	}
	return nil
}
