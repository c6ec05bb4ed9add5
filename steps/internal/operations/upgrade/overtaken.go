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
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file handles transitions that an upgrade's height overtakes. Their nodes are down and below
// the height, and must reach it with the previous binary before the upgrade can replace their pods.

// Handovers continues the handovers that an upgrade's height overtakes.
type Handovers interface {
	// AwaitsRelease reports whether a validator's node cannot sync until its handover continues.
	AwaitsRelease(ordinal int, unit workload.Unit) bool
	// ResumeRelease continues such a handover until the new signer may start.
	ResumeRelease(ctx context.Context, ordinal int) error
}

// successorLimit bounds how long the replacement of such a pod may delay an upgrade.
const successorLimit = time.Minute

// revertFailedTrials rolls back the restarts whose new pods cannot start, and waits until the next
// pods exist. It must precede an upgrade's first effect, which makes the previous revision
// unreachable. It returns only errors that end the run: the chain needs the upgrade regardless.
func revertFailedTrials(ctx context.Context, s *step.Session, g *gate.Gate, upgrade v1alpha1.UpgradeSpec) error {
	u, err := g.Units(ctx)
	if err != nil {
		return err
	}
	if err := withdrawTrials(ctx, s, g, u, upgrade); err != nil {
		return tolerate(ctx, s, err, "the withdrawal of an unproven pod template")
	}
	var trials, failed roster.Ordinals
	for _, o := range network.InTransition(s.Network) {
		t, unit := g.Pending(o), u.Each[o]
		switch {
		case t.Stalled != "" || workload.Ready(unit.Pod) || control.Disabled("rollback-before-upgrade"):
		case upgrade.Image == "" && (unit.Current == "" || unit.Override != ""): // a rollback would overwrite the staged template
		case t.Kind == v1alpha1.TransitionRollback:
			failed = append(failed, o)
		case failsTrial(t, unit, upgrade):
			trials, failed = append(trials, o), append(failed, o)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	s.Event(ctx, network.Warning, "PutBack", g.Names(failed)+" is rolled back before the upgrade, because its new pod cannot start")
	if err = g.NoteFailure(ctx, trials, trials); err == nil {
		err = g.Revert(ctx, failed)
	}
	if err == nil {
		err = awaitRevisions(ctx, s, g, failed, func(o int) string { return g.Pending(o).ToRevision })
	}
	return tolerate(ctx, s, err, "the rollback of "+g.Names(failed))
}

// awaitRevisions waits until the nodes have pods of a revision, which an upgrade then makes unreachable.
func awaitRevisions(ctx context.Context, s *step.Session, g *gate.Gate, nodes roster.Ordinals, revision func(ordinal int) string) error {
	return s.Wait(ctx, "pods with the previous revision", successorLimit, 500*time.Millisecond, func(ctx context.Context) (bool, string, error) {
		u, err := s.Workload.List(ctx)
		return err == nil && !slices.ContainsFunc(nodes, func(o int) bool { return u.Each[o].Revision != revision(o) }), g.Names(nodes), err
	})
}

// failsTrial reports whether a pod cannot start with its new template, for another cause than the upgrade.
func failsTrial(t *v1alpha1.Transition, unit workload.Unit, upgrade v1alpha1.UpgradeSpec) bool {
	onTrial := t.Kind == v1alpha1.TransitionRestart && gate.Revertible(t) && unit.Revision == t.ToRevision
	return onTrial && workload.Trouble(unit.Pod) != "" && !gate.ExitedFor(unit.Pod, []v1alpha1.UpgradeSpec{upgrade})
}

// OpenTrials maps each revision whose trial in a StatefulSet of one node has no result, or is not rolled
// back yet, to the proven one.
func OpenTrials(n *v1alpha1.ValidatorNetwork, u *workload.Units) map[string]string {
	trials := map[string]string{}
	for _, o := range network.InTransition(n) {
		switch t := network.Transition(n, o); {
		case t.Stalled != "" || u.Shared(o):
		case t.Kind == v1alpha1.TransitionRestart && gate.Revertible(t):
			trials[t.ToRevision] = t.FromRevision
		case t.Kind == v1alpha1.TransitionRollback && u.Each[o].Revision == t.FromRevision:
			trials[t.FromRevision] = t.ToRevision
		// An interrupted run has withdrawn the trial, and has not written the image yet.
		case t.Kind == v1alpha1.TransitionUpgrade && plan.OnTrial(t, u.Each[o]) && u.Each[o].Template == t.FromRevision:
			trials[u.Each[o].Revision] = t.FromRevision
		}
	}
	return trials
}

// withdrawTrials restores the proven template of each validator with a StatefulSet of its own whose
// trial has no result. Its pod would otherwise pass for the running revision, and get the image.
func withdrawTrials(ctx context.Context, s *step.Session, g *gate.Gate, u *workload.Units, upgrade v1alpha1.UpgradeSpec) error {
	if upgrade.Image == "" {
		return nil
	}
	trials := OpenTrials(s.Network, u)
	for _, o := range network.InTransition(s.Network) {
		t, unit := g.Pending(o), u.Each[o]
		if trials[unit.Template] == "" || unit.Image == upgrade.Image || !workload.Ready(unit.Pod) && failsTrial(t, unit, upgrade) {
			continue
		}
		if _, err := s.Workload.RestoreTemplate(ctx, o, trials[unit.Template], s.Change()); err != nil {
			return err
		}
		s.Event(ctx, network.Warning, "TemplateReverted", plan.Discarded(u, o, upgrade.Image))
	}
	return nil
}

// tolerate logs the failure of work that a later run can repeat, and returns any other error.
func tolerate(ctx context.Context, s *step.Session, err error, work string) error {
	if err == nil || ctx.Err() != nil || fault.Is(err, fault.LockLost) || fault.Is(err, fault.Transient) {
		return err
	}
	s.Log.Warn(work+" is unfinished", "error", step.Line(err))
	return nil
}

// finishPrevious upgrades the nodes that are still halted for the upgrade before next. No run can give them
// that binary once next has started.
func finishPrevious(ctx context.Context, s *step.Session, g *gate.Gate, handovers Handovers, next chain.Upgrade) error {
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
	staged := func(o int) bool { return f.Units.Each[o].Image != record.Image }
	late := slices.DeleteFunc(f.Units.AskedNodes(), func(o int) bool { return plan.PodPredates(n, f.Units.Each[o]) == nil || !f.halted(ctx, o, previous) })
	switch {
	case len(late) == 0 || slices.ContainsFunc(f.Units.AskedNodes(), staged):
	case f.Head > 0 && f.Head < next.Height:
		_, err = deploy(ctx, s, g, handovers, previous, step.Limit{}, false)
	default:
		err = replaceUnproven(ctx, s, g, f.Units, late)
	}
	return tolerate(ctx, s, err, Describe(previous.Name, previous.Height))
}

// replaceUnproven gives nodes the binary of the previous upgrade while the chain is halted for the next
// one, so that no block can prove them. They then halt for that upgrade, whose run proves them.
func replaceUnproven(ctx context.Context, s *step.Session, g *gate.Gate, u *workload.Units, late roster.Ordinals) error {
	late = slices.DeleteFunc(late, func(o int) bool { return plan.NextPredates(s.Network, u.Each[o]) != nil || holdsSignersKey(ctx, s, o) })
	var pods []workload.Replacement
	for _, o := range late {
		pods = append(pods, workload.Replacement{Pod: u.Each[o].Pod, Revision: u.Each[o].Next})
	}
	if err := g.Delete(ctx, u, pods); err != nil {
		return err
	}
	return awaitRevisions(ctx, s, g, late, func(o int) string { return u.Each[o].Next })
}
