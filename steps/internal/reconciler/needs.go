package reconciler

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/needs"
)

// trackNeeds keeps status.needs up to date. An error is only logged, because it must not delay a repair.
func (o *Outcome) trackNeeds(ctx context.Context, s *step.Session) {
	var err error
	switch {
	case s.Network == nil || o.Ending == RunInProgress:
	case o.snapshot == nil:
		err = trackLostPods(ctx, s)
	default:
		states := o.snapshot.NodeStates
		followers, inputs := needs.Followers(s.Network, states.Layout, o.snapshot), fnv.New64a()
		fmt.Fprint(inputs, s.Network.Generation, s.Network.Status.Needs, followers)
		for _, entry := range s.Network.Status.Roster {
			fmt.Fprint(inputs, entry.Ordinal, entry.State, entry.Power > 0, entry.InFlight != nil)
		}
		for _, node := range o.snapshot.AllNodes() {
			state := states.ByOrdinal[node.Ordinal]
			fmt.Fprint(inputs, state.Pod != nil, state.PodRevision, state.NextPodRevision, state.Controller, state.HasGuardedLabel, state.Cluster)
		}
		err = o.memo.run(fmt.Sprint("needs ", inputs.Sum64()), s.Now(), true, func() ([]workload.Reference, error) {
			observed, read, err := needs.Observe(ctx, s.RestartChecker(states), followers)
			err = cmp.Or(recordNeeds(ctx, s, observed), err)
			return read, cmp.Or(workload.LabelGuarded(ctx, s.Clients, states, network.NeededNodes(s.Network)), err)
		})
	}
	s.LogNeedsError(err)
}

// trackLostPods lets a user install the workloads again after all pods are gone, in which case no node reports the chain's state.
func trackLostPods(ctx context.Context, s *step.Session) (err error) {
	if s.Network.Status.Needs == nil {
		return nil
	}
	observed := s.Network.Status.Needs.DeepCopy()
	noPods := &workload.NodeStates{Layout: roster.LayoutOf(s.Network)}
	observed.WorkloadsWithoutPods, err = needs.WorkloadsWithoutPods(ctx, s.Clients, noPods, network.NeededNodes(s.Network), observed)
	return cmp.Or(err, recordNeeds(ctx, s, observed))
}

func recordNeeds(ctx context.Context, s *step.Session, observed *v1alpha1.Needs) error {
	if equality.Semantic.DeepEqual(observed, s.Network.Status.Needs) {
		return nil
	}
	n, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		n.Status.Needs = observed
		return true
	})
	if err == nil {
		s.Network = n
	}
	return err
}
