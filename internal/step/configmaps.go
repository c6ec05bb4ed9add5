package step

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// ObserveConfigMaps records in the status what the ConfigMaps of some nodes hold now, so that each later pod is known to have loaded that.
// It changes nothing while a rollback is about to restore a ConfigMap, because the record shows which content has failed.
func (s *Session) ObserveConfigMaps(ctx context.Context, states *workload.NodeStates, nodes roster.Ordinals) error {
	if slices.ContainsFunc(network.NodesInTransition(s.Network), func(ordinal int) bool {
		pending := network.TransitionOf(s.Network, ordinal)
		return transition.TraitsOf(pending).IsRollback && len(pending.ConfigMaps) > 0 && pending.Stalled == ""
	}) {
		return nil
	}
	records, err := configmaps.Observe(ctx, s.Clients, s.Network, states, nodes)
	if err != nil || equality.Semantic.DeepEqual(records, s.Network.Status.ConfigMaps) {
		return err
	}
	token := max(s.Network.Status.Token, s.Network.Spec.Token) // reconcile holds no lock, and fails here if a run has begun
	if s.LockHold != nil {
		token = s.LockHold.Token()
	}
	updated, err := s.Store.UpdateStatus(ctx, token, func(vnet *v1alpha1.ValidatorNetwork) bool {
		vnet.Status.ConfigMaps = records
		return true
	})
	if err == nil {
		s.Network = updated
	}
	return err
}
