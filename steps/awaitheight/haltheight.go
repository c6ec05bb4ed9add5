package awaitheight

import (
	"context"
	"errors"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/upgrade"
)

// ErrHaltHeightUnset is in the error of a run whose nodes lack its halt height. A roll sets it.
var ErrHaltHeightUnset = errors.New("the nodes do not have the halt height yet")

// declare adds the entry of an upgrade at a halt height to the network in memory, so that it can be
// planned and checked before it is stored. It returns the target with that height.
func (t Target) declare(s *step.Session) (Target, error) {
	if t.HaltHeight == 0 {
		return t, nil
	}
	entry := plan.HaltUpgrade(int64(t.HaltHeight), t.Image)
	switch other := plan.NextHaltHeight(s.Network, s.Network.Status.Height); {
	case t.HaltHeight < 0 || t.Image == "" || t.Height != 0:
		return t, fault.New(fault.Config, "an upgrade without a vote takes an image and a positive halt height, and no expected height").
			Hint("run: kubectl rollcall upgrade IMAGE --halt-height HEIGHT")
	case other != 0 && other != entry.HaltHeight:
		return t, fault.New(fault.Refused, "spec.upgrades already has an upgrade at halt height %d", other).
			Hint("wait for that upgrade, or remove its entry: kubectl -n %s edit vnet %s", s.Network.Namespace, s.Network.Name)
	case s.Held == nil && plan.UpgradeEntry(s.Network, entry.Name) == nil:
		s.Network.Spec.Upgrades = append(s.Network.Spec.Upgrades, entry)
	}
	t.Height = t.HaltHeight
	return t, nil
}

// haltHeightOf returns the halt height of an entry of spec.upgrades; 0 for a plan of the chain.
func haltHeightOf(s *step.Session, name string) int64 {
	if entry := plan.UpgradeEntry(s.Network, name); entry != nil {
		return entry.HaltHeight
	}
	return 0
}

// checkHaltHeight refuses an upgrade at a halt height unless every node will stop there. unset is true
// if a roll has to give the nodes the setting first.
func checkHaltHeight(ctx context.Context, s *step.Session, u chain.Upgrade) (unset bool, err error) {
	if haltHeightOf(s, u.Name) == 0 || plan.UpgradeRecord(s.Network, u.Name) != nil {
		return false, nil
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil || c.Height >= u.Height {
		return false, err
	}
	h := plan.PendingHaltHeight(s.Network, c, s.Wanted)
	for _, o := range plan.Covered(c, s.Wanted) {
		if err := checkNode(ctx, s, c, o, h); err != nil {
			return false, err
		}
	}
	return len(h.Pods) > 0, h.RefuseLate(s.Network, c)
}

func checkNode(ctx context.Context, s *step.Session, c *census.Census, ordinal int, h plan.HaltHeightChange) error {
	unit, v, title := c.Units.Each[ordinal], c.Get(ordinal), c.Title(ordinal)
	if unit.Pod == nil {
		return nil
	}
	const manually = "set halt-height in the nodes' settings and run kubectl rollcall roll; at the halt, remove the setting and run: kubectl rollcall recover --image IMAGE"
	log, _ := workload.LogHead(ctx, s.Clients, unit.Pod) // a log that is unreadable or rotated shows nothing
	switch prepared := nodeapi.ReadLog(log).Prepared; {
	case !nodepod.Runs(workload.NodeContainer(unit.Pod)):
		return fault.New(fault.Refused, "%s does not run rollcall-node, so Rollcall cannot set its halt height", title).Hint(manually)
	case prepared != nil && (prepared.SnapshotInterval == nil || !h.Pods.Has(ordinal) && prepared.HaltHeight != h.Height):
		return fault.New(fault.Refused, "the rollcall-node of %s is too old to set a halt height", title).
			Hint("update the rollcall-node image in the pod template, then run: kubectl rollcall roll")
	case v != nil && v.Node != nil && (strings.HasPrefix(v.Node.Version, "0.34.") || strings.HasPrefix(v.Node.Version, "0.37.")):
		return fault.New(fault.Refused, "%s runs CometBFT %s: before Cosmos SDK 0.50, a restarted node continues above its halt height", title, v.Node.Version).
			Hint("schedule the upgrade by a governance proposal")
	case unit.Old && h.Templates.Has(ordinal):
		return fault.New(fault.Refused, "the pod template of %s has a pending change, which the restart that sets the halt height would deploy", title).
			Hint("revert the change, or deploy it first: kubectl rollcall roll")
	}
	return nil
}

// adviseSignalling replaces the error for a missing upgrade plan on a chain that upgrades by signalling.
func adviseSignalling(ctx context.Context, s *step.Session, f *upgrade.Facts, cause error) error {
	signaller, ok := s.Adapter.(chain.Signaller)
	if !ok || cause == nil || f.Head == 0 || f.Planned.Height > 0 {
		return cause
	}
	signal, err := signaller.SignalledUpgrade(ctx, f.Witness)
	const advice = "put the new image into the pod template, and deploy it before that height: kubectl rollcall roll"
	switch {
	case err != nil:
		return cause
	case signal.Height > 0:
		return fault.New(fault.Config, "the chain upgrades by signalling, without a halt: app version %d takes effect at height %d, and the chain is at height %d", signal.Version, signal.Height, f.Head).Hint(advice)
	}
	return fault.New(fault.Config, "the chain upgrades by signalling, without a halt, and has not scheduled a height yet").Hint(advice)
}
