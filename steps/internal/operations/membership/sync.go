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

// refuseWithoutSync refuses to start new validators after an upgrade if their nodes cannot get the
// chain's state: the current binary cannot replay the blocks from before the upgrade.
func refuseWithoutSync(ctx context.Context, s *step.Session, c *census.Census) error {
	applied := slices.IndexFunc(s.Network.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return u.Applied })
	if applied < 0 || s.Network.Annotations[ownSyncAnnotation] == "true" {
		return nil
	}
	// A staked validator already has a volume with chain data, so its pod may always start again.
	joins := slices.ContainsFunc(s.Wanted.Without(c.Units.Asked()), func(o int) bool {
		v := c.Get(o)
		return v == nil || !v.Staked()
	})
	var ready []*corev1.Pod
	for _, o := range c.Units.Asked() {
		switch u := c.Units.Each[o]; {
		case u.MaySwitch(): // cosmovisor has every binary
			return nil
		case workload.Ready(u.Pod):
			ready = append(ready, u.Pod)
		}
	}
	if !joins || len(ready) == 0 {
		return nil
	}
	u := s.Network.Status.Upgrades[applied]
	refusal := fault.New(fault.Refused, "a new node cannot sync past upgrade %q at height %d", u.Name, u.Height)
	otherwise := remedy.New("if new pods get their chain data in another way, run: %s",
		remedy.Kubectl("annotate vnet %s %s=true", s.Network.Name, ownSyncAnnotation).In(s.Network.Namespace))
	if !slices.ContainsFunc(ready, func(p *corev1.Pod) bool { return nodepod.Runs(workload.NodeContainer(p)) }) {
		return refusal.Because("the pods run neither rollcall-node, which state-syncs from the other nodes, nor cosmovisor").
			Hint("if a start script runs Cosmovisor, set spec.workload.cosmovisor to true; %s", otherwise)
	}
	var noSnapshots *fault.Error
	if errors.As(nodepod.RequireSnapshots(ctx, s.Clients, ready), &noSnapshots) {
		return refusal.Because("%w", noSnapshots.Err).Hint("%s; %s", noSnapshots.Advice, otherwise)
	}
	s.Log.Info("the chain was upgraded, so new nodes use state sync; they may wait for the next snapshot", "upgrade", u.Name)
	return nil
}
