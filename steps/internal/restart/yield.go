package restart

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file ends a restart's wait when a chain upgrade is due. The upgrade needs the network's lock, which the
// restart holds.

// unobservedFor is how long the last snapshot of the chain stays valid while polls fail.
const unobservedFor = 10 * time.Second

// Observed reports whether the last snapshot of the chain is recent. pause is the time in which no poll was due, and
// does not count toward its age.
func (g *Runner) Observed(pause time.Duration) bool {
	return g.Last != nil && time.Since(g.Last.Taken) < unobservedFor+pause
}

// UpgradeWaits reports whether the chain is halted and an upgrade may need the lock to resume it.
func (g *Runner) UpgradeWaits(ctx context.Context, pulse *step.Pulse) bool {
	observed := g.Observed(0)
	if observed && !pulse.HaltSuspected() {
		return false
	}
	n, err := g.s.Store.Get(ctx)
	if err != nil {
		return false
	}
	upgrades := rollout.FutureUpgrades(n)
	if observed && !g.Last.Halted() {
		// The rolling restart that sets a halt height stops proposers. The timeout for an absent proposer can resemble a
		// halt.
		upgrades = slices.DeleteFunc(upgrades, func(u v1alpha1.UpgradeSpec) bool { return u.HaltHeight > g.Last.Height+1 })
	}
	haltedForUpgrade := len(upgrades) > 0 && pulse.HaltSuspected()
	return haltedForUpgrade || !observed && g.anyExitedFor(ctx, upgrades)
}

// anyExitedFor reports whether a node has exited at the height of one of the upgrades, or of an upgrade that is not
// in spec.upgrades yet. Such nodes cannot report that the chain is halted.
func (g *Runner) anyExitedFor(ctx context.Context, upgrades []v1alpha1.UpgradeSpec) bool {
	u, err := g.s.Workload.List(ctx)
	if err != nil || control.Disabled("yield-to-exited-nodes") {
		return false
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(u.Pods())), func(pod *corev1.Pod) bool {
		return ExitedFor(pod, upgrades) || g.awaitsUpgrade(pod)
	})
}

// ExitedFor reports whether a pod's node has exited at the height of one of the upgrades. That is no
// fault of its pod template.
func ExitedFor(pod *corev1.Pod, upgrades []v1alpha1.UpgradeSpec) bool {
	exit := workload.LastExit(pod)
	if exit == nil || workload.Ready(pod) {
		return false
	}
	m := nodelog.Last(exit.Message, nodelog.UpgradeNeeded, nodelog.HaltReached)
	return slices.ContainsFunc(upgrades, func(u v1alpha1.UpgradeSpec) bool {
		atPlan := m.Kind == nodelog.UpgradeNeeded && m.Upgrade == u.Name
		atHaltHeight := m.Kind == nodelog.HaltReached && u.HaltHeight > 0 && m.Height == u.HaltHeight
		return atPlan || atHaltHeight
	})
}

// awaitsUpgrade reports whether a pod's node has exited for an upgrade that has not started, with or without
// an entry in spec.upgrades. A node that replays old blocks exits for a past upgrade instead.
func (g *Runner) awaitsUpgrade(pod *corev1.Pod) bool {
	n := g.s.Network
	upgrades := rollout.FutureUpgrades(n)
	if exit := workload.LastExit(pod); exit != nil {
		m := nodelog.Last(exit.Message, nodelog.UpgradeNeeded)
		if m.Height > 0 && m.Height >= n.Status.Height && network.UpgradeRecord(n, m.Upgrade) == nil {
			upgrades = append(upgrades, v1alpha1.UpgradeSpec{Name: m.Upgrade})
		}
	}
	return ExitedFor(pod, upgrades)
}

// missedUpgrade reports whether a pod's node has exited for an upgrade that reconcile reports as unprepared.
// External validators may have passed its height long ago.
func (g *Runner) missedUpgrade(pod *corev1.Pod) bool {
	exit := workload.LastExit(pod)
	return exit != nil && nodelog.Last(exit.Message, nodelog.UpgradeNeeded).Height > 0 && g.unprepared() != nil
}

// unprepared returns the condition UpgradeUnprepared if it is true, or nil.
func (g *Runner) unprepared() *metav1.Condition {
	c := meta.FindStatusCondition(g.s.Network.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	if c == nil || c.Status != metav1.ConditionTrue {
		return nil
	}
	return c
}

// lagsBehindUpgrade reports whether a node has exited for an upgrade that has already started on the other nodes.
func (g *Runner) lagsBehindUpgrade(unit workload.Unit) bool {
	return rollout.PodPredates(g.s.Network, unit) != nil && ExitedFor(unit.Pod, g.s.Network.Spec.Upgrades)
}

// Overtaken returns an error if the external validators have applied an entry of spec.upgrades during a validator's
// restart, and its node has stopped since. Only the upgrade operation can restart that node, and it needs the lock.
func (g *Runner) Overtaken(ctx context.Context, c *census.Census, ordinal int) error {
	history, ok := g.s.Adapter.(chain.UpgradeHistory)
	sources, v := g.s.Sources(c), c.Get(ordinal)
	// An unverified pod template may itself be why the node fails, and is rolled back first.
	if !ok || v == nil || transition.Revertible(g.Pending(ordinal)) {
		return nil
	}
	if len(sources) == 0 || len(roster.WithoutFollowers(c.Observers())) > 0 ||
		control.Disabled("yield-to-upgrade") {
		return nil
	}
	n, err := g.s.Store.Get(ctx)
	if err != nil {
		return nil //nolint:nilerr // the next poll checks again
	}
	for _, u := range rollout.FutureUpgrades(n) {
		at, err := history.AppliedUpgrade(ctx, sources[0].Endpoint, u.Name)
		crashing := v.Node == nil && v.Pod != nil && workload.CrashLooping(v.Pod)
		stopped := crashing || v.Node != nil && v.Node.Height == at
		appliedDuringRestart := err == nil && at > 0 && at >= g.Pending(ordinal).Height
		if appliedDuringRestart && stopped {
			return fault.New(fault.TimedOut, "%w: the chain has applied upgrade %q at height %d, and %s lacks its binary",
				ErrInconclusive, u.Name, at, c.Title(ordinal)).
				Hint("reconcile deploys the upgrade, or run: %s", remedy.Upgrade())
		}
	}
	return nil
}

// upgradeHint is the next step for a node that has halted for an upgrade.
func (g *Runner) upgradeHint(unit workload.Unit) remedy.Advice {
	if c := g.unprepared(); c != nil {
		return network.Advice(g.s.Network, c.Message)
	}
	if len(rollout.FutureUpgrades(g.s.Network)) == 0 && !g.lagsBehindUpgrade(unit) {
		return remedy.New("run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return remedy.New("reconcile deploys the upgrade, or run: %s", remedy.Upgrade())
}
