package upgrade

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file handles restarts, key handovers and earlier upgrades that are still unfinished when the chain reaches an
// upgrade's height. The status records each of them as a transition. Their nodes are down and below the height, and
// must reach it with the previous binary before the upgrade can replace their pods.

// Handovers continues the key handovers that are unfinished at an upgrade's height.
type Handovers interface {
	// AwaitsRelease reports whether a validator's node cannot sync until its handover continues.
	AwaitsRelease(ordinal int, unit workload.Unit) bool
	// ResumeRelease continues such a handover until the new signer may start.
	ResumeRelease(ctx context.Context, ordinal int) error
}

// successorLimit bounds how long an upgrade waits for the replacement of such a node's pod.
const successorLimit = time.Minute

// revertFailedTrials rolls back the restarts whose new pods cannot start, and waits until the next pods exist. It
// must run before the upgrade changes a StatefulSet, after which no pod can get the previous revision. It tolerates
// a failed rollback, because the chain needs the upgrade regardless.
func revertFailedTrials(ctx context.Context, s *step.Session, g *restart.Runner, upgrade v1alpha1.UpgradeSpec) error {
	u, err := g.Units(ctx)
	if err != nil {
		return err
	}
	var trials, failed roster.Ordinals
	for _, o := range network.InTransition(s.Network) {
		t, unit := g.Pending(o), u.Each[o]
		switch {
		case t.Stalled != "" || workload.Ready(unit.Pod) || control.Disabled("rollback-before-upgrade"):
		case upgrade.Image == "" && (unit.Current == "" || unit.Override != ""): // a rollback would overwrite the staged template
		case transition.Of(t).Returns:
			failed = append(failed, o)
		case failsTrial(t, unit, upgrade):
			trials, failed = append(trials, o), append(failed, o)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	s.Event(ctx, network.Warning, "PutBack", g.Names(failed)+" is rolled back before the upgrade, because its new pod cannot start")
	err = g.NoteFailure(ctx, u, trials, trials)
	if err == nil {
		err = g.Revert(ctx, failed)
	}
	if err == nil {
		err = awaitRevisions(ctx, s, g, failed, func(o int) string { return g.Pending(o).ToRevision })
	}
	return tolerate(ctx, s, err, "the rollback of "+g.Names(failed))
}

// awaitRevisions waits until each node has a pod of the given revision. Once the upgrade starts, no pod can get that
// revision.
func awaitRevisions(
	ctx context.Context, s *step.Session, g *restart.Runner, nodes roster.Ordinals, revision func(ordinal int) string,
) error {
	return s.Wait(ctx, "pods with the previous revision",
		successorLimit, 500*time.Millisecond, func(ctx context.Context) (step.Outcome, error) {
			u, err := s.Workload.List(ctx)
			return step.DoneIf(err == nil && !slices.ContainsFunc(nodes, func(o int) bool {
				return u.Each[o].Revision != revision(o)
			}), g.Names(nodes)), err
		})
}

// failsTrial reports whether a pod cannot start with its new template, for another cause than the upgrade.
func failsTrial(t *v1alpha1.Transition, unit workload.Unit, upgrade v1alpha1.UpgradeSpec) bool {
	onTrial := transition.RevertibleTrial(t) && unit.Revision == t.ToRevision
	return onTrial && workload.Trouble(unit.Pod) != "" && !restart.ExitedFor(unit.Pod, []v1alpha1.UpgradeSpec{upgrade})
}

// tolerate logs and ignores the failure of work that a later run can repeat. It returns the error if the run is
// cancelled, has lost the lock, or can retry.
func tolerate(ctx context.Context, s *step.Session, err error, work string) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if fault.Is(err, fault.LockLost) || fault.Is(err, fault.Transient) {
		return err
	}
	s.Log.Warn(work+" is unfinished", "error", err)
	return nil
}

// finishPrevious upgrades the nodes that are still halted for the upgrade before next. No run can give them
// that binary once next has started.
func finishPrevious(ctx context.Context, s *step.Session, g *restart.Runner, handovers Handovers, next chain.Upgrade) error {
	n := s.Network
	entry := network.UpgradeEntry(n, next.Name)
	if network.UpgradeRecord(n, next.Name) != nil || entry == nil {
		return nil
	}
	f, err := Observe(ctx, s)
	if err != nil {
		return err
	}
	record := n.Status.Upgrades[0]
	previous := chain.Upgrade{Name: record.Name, Height: record.Height}
	// A template with another image may be staged for next.
	staged := func(o int) bool { return f.Units.Each[o].Image != record.Image && f.leftOut(o, record.Image) == "" }
	late := slices.DeleteFunc(f.included(f.Units.AskedNodes(), record.Image), func(o int) bool {
		return rollout.PodPredates(n, f.Units.Each[o]) == nil || !f.halted(ctx, o, previous)
	})
	switch {
	case len(late) == 0 || slices.ContainsFunc(f.Units.AskedNodes(), staged):
	case f.Head > 0 && f.Head < next.Height:
		_, err = deploy(ctx, s, g, handovers, previous, step.Limit{}, false)
	default:
		err = replaceUnproven(ctx, s, g, f.Units, late)
	}
	return tolerate(ctx, s, err, Describe(previous.Name, previous.Height))
}

// replaceUnproven gives nodes the binary of the previous upgrade while the chain is halted for the next one. It
// cannot wait for their signatures, because there are no new blocks. The nodes then halt for the next upgrade, whose
// run verifies them.
func replaceUnproven(ctx context.Context, s *step.Session, g *restart.Runner, u *workload.Units, late roster.Ordinals) error {
	late = slices.DeleteFunc(late, func(o int) bool {
		return rollout.NextPredates(s.Network, u.Each[o]) != nil || refuseStart(ctx, s, o) != nil
	})
	var pods []gate.Order
	batch := map[int]*v1alpha1.Transition{}
	for _, o := range late {
		pods = append(pods, gate.Order{Ordinal: o, Pod: u.Each[o].Pod, Revision: u.Each[o].Next})
		if takesTransition(s, s.Network, u, o) {
			batch[o] = gate.Supersede(s.Network, u, o, v1alpha1.TransitionUpgrade, s.Network.Status.Upgrades[0].Height)
		}
	}
	if err := g.Begin(ctx, batch); err != nil {
		return err
	}
	if err := g.Stop(ctx, gate.Request{Purpose: admission.Upgrade, Orders: pods, Units: u}); err != nil {
		return err
	}
	return awaitRevisions(ctx, s, g, late, func(o int) string { return u.Each[o].Next })
}
