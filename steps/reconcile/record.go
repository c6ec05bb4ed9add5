package reconcile

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/drift"
	"github.com/rollcall-dev/rollcall/internal/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// recordDrift writes the Drifted condition when it changes, answers an edit of the spec, and
// notes what manifests say; with it the facts, under the last run's token: it is no
// operation.
func recordDrift(ctx context.Context, s *step.Session, found *census.Census, r drift.Report, lock int64) error {
	drifted := len(r.Differences) > 0
	facts := network.Facts{Runs: int32(found.Running()), Token: lock}
	news := network.SetDrifted(s.Network.DeepCopy(), drifted, r.Reason(), r.Summary())
	if !news && s.Network.Status.ObservedGeneration == s.Network.Generation && !network.Unsettled(s.Network, facts) {
		return nil
	}
	was := meta.IsStatusConditionTrue(s.Network.Status.Conditions, v1alpha1.ConditionOverridden)
	token := max(s.Network.Status.Token, s.Network.Spec.Token)
	n, err := s.Store.Settle(ctx, token, facts, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := network.SetDrifted(n, drifted, r.Reason(), r.Summary())
		changed = changed || n.Status.ObservedGeneration != n.Generation
		network.Record(n, found)
		return changed
	})
	if err != nil {
		return err
	}
	s.Network = n
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionOverridden); c != nil && c.Status == metav1.ConditionTrue && !was {
		s.Event(ctx, network.Warning, v1alpha1.ConditionOverridden, c.Message)
	}
	if !news {
		return nil
	}
	if drifted {
		s.Event(ctx, network.Warning, "Drifted", r.Summary())
	} else {
		s.Event(ctx, network.Normal, "AsWanted", r.Summary())
	}
	return nil
}
