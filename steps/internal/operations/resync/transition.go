package resync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file plans the transition of a resync, and decides when the node may stop. A transition is the record in the
// ValidatorNetwork's status from which a later run can continue. A census is a snapshot of the pods, the nodes and
// the chain.

// continues reports whether an earlier run has already stopped the validator for the same request, so that this run
// only has to continue that resync.
func (rs *resyncer) continues(ordinal int, unit workload.Unit, r v1alpha1.ResyncRequest) bool {
	t := rs.Pending(ordinal)
	inProgress := transition.Of(t).ReplacesData && t.Stalled == "" && hasBegun(unit, t)
	if !inProgress {
		return false
	}
	sameSource := t.Resync.From == r.From && (t.Resync.Snapshot == r.Snapshot || r.From != "")
	return sameSource && t.Resync.SHA256 == r.SHA256 && t.Resync.KeepOld == r.KeepOld
}

// hasBegun reports whether a resync has stopped its validator. The pod alone does not show that: while the previous
// data is restored or deleted, the transition names a running pod again.
func hasBegun(unit workload.Unit, t *v1alpha1.Transition) bool {
	stopped := !gate.Untouched(unit, t) || !unit.Asked
	return stopped || t.Resync.Replaced || t.Resync.Conclusion != ""
}

// jailBudget returns how many blocks a validator may miss before it is jailed. It returns -1, for no limit, on a
// halted chain.
func (rs *resyncer) jailBudget(ctx context.Context, c *census.Census, v *census.Validator) (int64, error) {
	if c.Halted() {
		return -1, nil
	}
	return gate.JailBudget(ctx, rs.s, c, v)
}

// planTransition returns the transition that replaces a validator's chain data. It refuses a resync whose
// revision or key is not the intended one, and one that the validator's pod cannot carry out.
func (rs *resyncer) planTransition(
	ctx context.Context, c *census.Census, v census.Validator, r v1alpha1.ResyncRequest,
) (*v1alpha1.Transition, error) {
	if err := rs.refuseTakeover(c, v.Ordinal); err != nil {
		return nil, err
	}
	t, err := rs.planRevision(ctx, c, v)
	if err != nil {
		return nil, err
	}
	if r.From != "" {
		if r.Snapshot, err = rs.dataURL(ctx, c, v, r.From); err != nil {
			return nil, err
		}
	}
	set, err := workload.StatefulSetOf(ctx, rs.s.Clients, rs.s.Order, v.Ordinal)
	if err != nil {
		return nil, err
	}
	if nodepod.Runs(workload.TemplateNode(set)) {
		r.Home, r.RunAsUser = "", nil
		if name := rs.s.Order.Name(v.Ordinal); v.Pod != nil && t.FromRevision == t.ToRevision {
			err = requirePodVariables(ctx, rs.s.ClientsOf(v.Ordinal), v.Pod.Name, r.Snapshot, name)
		} else {
			err = requireVariables(workload.TemplateNode(set), r.Snapshot, name)
		}
		if err == nil {
			err = rs.checkNodeReplacer(ctx, c, v, t, r)
		}
	} else {
		r, err = rs.planJob(ctx, c, v, t, set, r)
	}
	transition.Become(t, v1alpha1.TransitionResync)
	t.Resync = &r
	return t, err
}

// refuseTakeover returns an error if a resync must not replace the validator's pending transition.
func (rs *resyncer) refuseTakeover(c *census.Census, ordinal int) error {
	t, unit := rs.Pending(ordinal), c.Units.Each[ordinal]
	if t == nil {
		return nil
	}
	usesJob := transition.Of(t).ReplacesData && t.Resync.Home != ""
	switch {
	case usesJob && t.Stalled == "" && !unit.Asked:
		return fault.New(fault.Refused, "a resync of %s with other options is unfinished", c.Title(ordinal)).
			Hint("%s to finish it, or run the command with its options",
				remedy.Wait.As("wait for reconcile"))
	case t.Side == plan.In && gate.Untouched(unit, t): // only a handover gives a pod its key for the first time
		return fault.New(fault.Refused, "the handover of %s is unfinished: %s", c.Title(ordinal), network.Advice(rs.s.Network, t.Stalled))
	}
	return nil
}

// planRevision chooses the StatefulSet revision of the next pod. The pod keeps its revision, except in two cases:
//   - Its binary predates an upgrade, and so cannot run on the new data.
//   - It crashes, and its StatefulSet can only create pods from the current template.
func (rs *resyncer) planRevision(ctx context.Context, c *census.Census, v census.Validator) (*v1alpha1.Transition, error) {
	unit := c.Units.Each[v.Ordinal]
	if rollout.PodPredates(rs.s.Network, unit) == nil {
		// A rolling restart could not deploy the template first: the pod would fail on the damaged data, and be
		// rolled back.
		onlyTemplate := unit.Next == unit.Template && !unit.CanCreate(unit.Revision)
		fresh := onlyTemplate && unit.Pod != nil && workload.CrashLooping(unit.Pod)
		return gate.PlanRestart(ctx, rs.s, c, v, gate.Intent{Fresh: fresh, NoRollback: fresh, Purpose: admission.Resync})
	}
	untried := plan.RefuseWithoutTrial(rs.Facts(c.Units), roster.Ordinals{v.Ordinal}, "a resync past an upgrade could not roll it back")
	if err := cmp.Or(plan.RefuseTemplate(rs.s.Network, c.Units, v.Ordinal, chain.Upgrade{}), untried); err != nil {
		return nil, err
	}
	t := gate.Start(v1alpha1.TransitionResync, c.Height, unit)
	t.ToRevision, t.NoRollback = unit.Template, true
	return t, admission.Refuse(ctx, admission.Subject{
		Session: rs.s, Ordinal: v.Ordinal, Purpose: admission.Resync, Action: admission.Replace, Units: c.Units,
		Revision: t.ToRevision, Intended: t,
		Plan: &admission.Plan{Census: c, Restart: gate.RestartOf(v.Ordinal, t, restartcheck.Scheduling), OwnRevision: true},
	})
}

// otherSyncedPods returns the pods of the other synced nodes.
func otherSyncedPods(c *census.Census, ordinal int) (pods []*corev1.Pod) {
	for _, o := range c.Observers(ordinal) {
		pods = append(pods, c.Get(o).Pod)
	}
	return pods
}

// safeStopLimit bounds the wait for a safe moment to stop the node. It is twice the required silence, because the key
// may stop voting just as the wait begins.
var safeStopLimit = step.Limit{Blocks: 2 * plan.Silence, Floor: time.Minute}

// begin waits until a validator may be stopped, and records its Resync transition. A key that
// has stopped voting gets a minimum signing height, because its signing state may be lost.
func (rs *resyncer) begin(ctx context.Context, ordinal int, r v1alpha1.ResyncRequest) error {
	r.ID = fmt.Sprintf("%s-%d", rs.s.Now().UTC().Format("20060102-150405"), rs.s.Held.Token())
	var t *v1alpha1.Transition
	var first int64
	err := rs.s.WaitBlocks(ctx, "a safe moment to stop "+rs.s.Order.Title(ordinal), safeStopLimit, rs.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
			c, err := rs.Decide(ctx, ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			if first == 0 {
				first = c.Height
			}
			if c.Units.Unobserved() ||
				c.Height == first && !c.Halted() && !pulse.Idle() {
				return step.Waitingf("a block after height %d", c.Height), nil
			}
			if c.Halted() {
				rs.compareAppHashes(ctx, c, ordinal, r)
			}
			v := c.Get(ordinal)
			mayMiss, err := rs.jailBudget(ctx, c, v)
			if err != nil {
				return step.Outcome{}, err
			}
			silent := !c.Halted() && (roster.IsFollower(ordinal) || admission.Silent(ctx, rs.s, c, v.Identity.Address, plan.Silence))
			pauses, refused := plan.ResyncPauses(c, *v, rs.refuseStop(c, v, mayMiss, silent), rs.s.MayPause())
			if refused != nil {
				return step.DoneUnless(refused), nil
			}
			if t, err = rs.planTransition(ctx, c, *v, r); err != nil {
				return step.Outcome{}, err
			}
			if passesHaltHeight(c, ordinal, t) {
				return step.Waiting("a pod template without the halt height"),
					rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, HaltHeight: new(int64(0))}})
			}
			rs.decided = c.Taken
			t.Pause = pauses
			setLimits(t, c, *v, mayMiss, silent)
			return step.Done(), nil
		})
	if err != nil {
		return err
	}
	return rs.recordStart(ctx, ordinal, t)
}

// setLimits sets the safeguards of a resync. If the previous data may still work, the resync gets a deadline before
// the validator would be jailed, and deletes that data first only with the user's consent.
func setLimits(t *v1alpha1.Transition, c *census.Census, v census.Validator, mayMiss int64, silent bool) {
	mayWork := plan.DataMayWork(c, v)
	unusable := (c.Halted() || silent) && !mayWork
	t.Resync.DeleteFirst = t.Resync.DeleteFirst || unusable
	if silent {
		t.MinSigningHeight = c.Height
	}
	if mayWork && mayMiss >= 0 && !t.Pause {
		t.JailHeight = c.Height + mayMiss
	}
}

// passesHaltHeight reports whether a resync would deploy a template whose halt height is below the height of the new
// data. An upgrade leaves that setting in the template of a node that has not reached the height.
func passesHaltHeight(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	u := c.Units.Each[ordinal]
	staleHaltHeight := u.HaltHeight > 0 && u.HaltHeight < c.Height
	return t.FromRevision != t.ToRevision && staleHaltHeight && !control.Disabled("resync-halt-height")
}

func (rs *resyncer) recordStart(ctx context.Context, ordinal int, t *v1alpha1.Transition) error {
	err := rs.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: t})
	if err == nil && fieldsPruned(t.Resync, rs.Pending(ordinal).Resync) {
		return errors.Join(fault.New(fault.Config, "the ValidatorNetwork CRD lacks the fields for the user and the Kubernetes node of a resync Job").
			Hint("update the CRDs: %s", remedy.UpdateCRDs()), rs.Drop(ctx, ordinal))
	}
	if err == nil && t.FromRevision != t.ToRevision { // the binary from before an upgrade must not open the new data
		err = rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, Strategy: workload.Pin}})
	}
	return err
}

// fieldsPruned reports whether the API server has dropped fields that an older CRD lacks. Their values come from the
// running pod, and cannot be read again once it is stopped.
func fieldsPruned(sent, stored *v1alpha1.ResyncRequest) bool {
	if stored == nil {
		return true
	}
	return stored.KubernetesNode != sent.KubernetesNode || stored.RunAsUser == nil && sent.RunAsUser != nil
}

// refuseStop allows the stop of a validator in two states: it votes from a ready pod and the chain keeps its quorum
// without it, or its key has stopped voting. In any other state, another process may hold the key.
func (rs *resyncer) refuseStop(c *census.Census, v *census.Validator, mayMiss int64, silent bool) error {
	if err := plan.RefuseResync(rs.s.Network, c, v, mayMiss); err != nil || c.Halted() || control.Disabled("resync-quorum") {
		return err
	}
	// A node that has just started may not vote yet, which must not be taken as evidence of damaged data.
	if silent && v.Member != nil && gate.Returning(c, v.Pod, plan.RestartTime(rs.s.Network)) {
		return fault.New(fault.Refused, "the pod of %s is still starting, and may sign again with its data", c.Title(v.Ordinal)).
			Hint("if it does not sign within %s of its start, %s", plan.RestartTime(rs.s.Network), remedy.CommandAgain)
	}
	votedLast := len(c.Commits) > 0 && c.Commits[len(c.Commits)-1].Voted(v.Identity.Address)
	votes := votedLast && (workload.Ready(v.Pod) || c.Redundant(*v))
	// A validator that has just restarted, or has voted nil, gets a jail deadline only once it counts as signing.
	returning := c.SignedLately(v.Identity.Address) && !c.Signs(*v)
	if !silent && (!votes || returning) {
		return fault.New(fault.Refused, "the key of %s has voted within the last %d blocks, but does not sign from a ready pod",
			c.Title(v.Ordinal), plan.Silence).
			Hint("if that continues, find and %s", remedy.StopSigner.As("stop the other process that has the key"))
	}
	return plan.RefuseRestart(rs.s.Network, c, v.Ordinal)
}
