package membership

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// ownSyncAnnotation on a ValidatorNetwork states that new nodes get their chain data without Rollcall.
const ownSyncAnnotation = "rollcall.dev/own-sync"

// checkNewNodesCanSync returns an error if the chain has been upgraded, and the nodes of new validators have no way to
// get the chain's state. They cannot sync from genesis, because the current binary cannot replay the blocks from before
// the upgrade. They need state sync, or Cosmovisor with every earlier binary.
func checkNewNodesCanSync(ctx context.Context, s *step.Session, observed *census.Census) error {
	appliedIndex := slices.IndexFunc(s.Network.Status.Upgrades, func(upgrade v1alpha1.UpgradeStatus) bool { return upgrade.Applied })
	if appliedIndex < 0 || s.Network.Annotations[ownSyncAnnotation] == "true" {
		return nil
	}
	// A staked validator already has a volume with chain data, so its pod needs no such check.
	startsNewNode := slices.ContainsFunc(s.DesiredValidators.Without(observed.NodeStates.ExpectedValidators()), func(ordinal int) bool {
		validator := observed.Get(ordinal)
		return validator == nil || !validator.IsStaked()
	})
	var readyPods []*corev1.Pod
	for _, ordinal := range observed.NodeStates.ExpectedValidators() {
		switch current := observed.NodeStates.ByOrdinal[ordinal]; {
		case current.MightRunCosmovisor(): // assume that the new pods run Cosmovisor too, with every earlier binary
			return nil
		case workload.IsReady(current.Pod):
			readyPods = append(readyPods, current.Pod)
		}
	}
	if !startsNewNode || len(readyPods) == 0 {
		return nil
	}
	upgrade := s.Network.Status.Upgrades[appliedIndex]
	refusal := fault.New(fault.Refused, "a new node cannot sync past upgrade %q at height %d", upgrade.Name, upgrade.Height)
	optOutAdvice := remedy.New("if new pods get their chain data in another way, run: %s",
		remedy.Kubectl("annotate vnet %s %s=true", s.Network.Name, ownSyncAnnotation).InNamespace(s.Network.Namespace))
	if !slices.ContainsFunc(readyPods, func(pod *corev1.Pod) bool { return nodepod.UsesWrapper(workload.NodeContainer(pod)) }) {
		return refusal.Because("the pods run neither rollcall-node, which state-syncs from the other nodes, nor cosmovisor").
			WithAdvice("if a start script runs Cosmovisor, set spec.workload.cosmovisor to true; %s", optOutAdvice)
	}
	if noSnapshots, ok := errors.AsType[*fault.Error](nodepod.RequireSnapshots(ctx, s.Clients, readyPods)); ok {
		return refusal.Because("%w", noSnapshots.Err).WithAdvice("%s; %s", noSnapshots.Advice, optOutAdvice)
	}
	s.Log.Info("the chain was upgraded, so new nodes use state sync; they may wait for the next snapshot", "upgrade", upgrade.Name)
	return nil
}
