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

// continues reports whether an earlier run has stopped a validator for the same request, so
// that the gate only has to follow it.
func (rs *resyncer) continues(ordinal int, unit workload.Unit, r v1alpha1.ResyncRequest) bool {
	t := rs.Pending(ordinal)
	return transition.Of(t).ReplacesData && t.Stalled == "" && hasBegun(unit, t) &&
		t.Resync.From == r.From && (t.Resync.Snapshot == r.Snapshot || r.From != "") && t.Resync.SHA256 == r.SHA256 && t.Resync.KeepOld == r.KeepOld
}

// hasBegun reports whether a resync has stopped its validator. For its conclusion, the transition names a running pod again.
func hasBegun(unit workload.Unit, t *v1alpha1.Transition) bool {
	return !gate.Untouched(unit, t) || !unit.Asked || t.Resync.Replaced || t.Resync.Conclusion != ""
}

// jailBudget is gate.JailBudget, except on a halted chain, where no validator misses a block.
func (rs *resyncer) jailBudget(ctx context.Context, c *census.Census, v *census.Validator) (int64, error) {
	if c.Halted() {
		return -1, nil
	}
	return gate.JailBudget(ctx, rs.s, c, v)
}

// planTransition returns the transition that replaces a validator's chain data. It refuses a resync whose
// revision or key is not the intended one, and one that the validator's pod cannot carry out.
func (rs *resyncer) planTransition(ctx context.Context, c *census.Census, v census.Validator, r v1alpha1.ResyncRequest) (*v1alpha1.Transition, error) {
	if err := rs.refuseTakeover(c, v.Ordinal); err != nil {
		return nil, err
	}
	t, err := rs.planRevision(ctx, c, v)
	if err != nil {
		return nil, err
	}
	if r.From != "" {
		if r.Snapshot, err = rs.addressOfData(ctx, c, v, r.From); err != nil {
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

// refuseTakeover returns why a resync must not replace a pending transition.
func (rs *resyncer) refuseTakeover(c *census.Census, ordinal int) error {
	switch t, unit := rs.Pending(ordinal), c.Units.Each[ordinal]; {
	case t == nil:
	case transition.Of(t).ReplacesData && t.Resync.Home != "" && t.Stalled == "" && !unit.Asked:
		return fault.New(fault.Refused, "a resync of %s with other options is unfinished", c.Title(ordinal)).
			Hint("%s to finish it, or run the command with its options",
				remedy.Wait.As("wait for reconcile"))
	case t.Side == plan.In && gate.Untouched(unit, t): // only a handover gives a pod its key for the first time
		return fault.New(fault.Refused, "the handover of %s is unfinished: %s", c.Title(ordinal), network.Advice(rs.s.Network, t.Stalled))
	}
	return nil
}

// planRevision keeps the pod's revision, unless its binary predates an upgrade and so cannot run on
// the new data, or the pod crashes and its StatefulSet can only create the template.
func (rs *resyncer) planRevision(ctx context.Context, c *census.Census, v census.Validator) (*v1alpha1.Transition, error) {
	unit := c.Units.Each[v.Ordinal]
	if rollout.PodPredates(rs.s.Network, unit) == nil {
		// No roll could deploy the template first: it would fail on the damaged data, and be rolled back.
		fresh := unit.Next == unit.Template && !unit.CanCreate(unit.Revision) && unit.Pod != nil && workload.CrashLooping(unit.Pod)
		return gate.PlanRestart(ctx, rs.s, c, v, gate.Intent{Fresh: fresh, NoRollback: fresh, Purpose: admission.Resync})
	}
	untried := plan.RefuseWithoutTrial(rs.Facts(c.Units), roster.Ordinals{v.Ordinal}, "a resync past an upgrade could not roll it back")
	if err := cmp.Or(plan.RefuseTemplate(rs.s.Network, c.Units, v.Ordinal, chain.Upgrade{}), untried); err != nil {
		return nil, err
	}
	t := gate.Start(v1alpha1.TransitionResync, c.Height, unit)
	t.ToRevision, t.NoRollback = unit.Template, true
	return t, admission.Refuse(ctx, admission.Subject{
		Session: rs.s, Ordinal: v.Ordinal, Purpose: admission.Resync, Action: admission.Replace, Units: c.Units, Revision: t.ToRevision, Intended: t,
		Plan: &admission.Plan{Census: c, Restart: gate.RestartOf(v.Ordinal, t, restartcheck.Scheduling), OwnRevision: true},
	})
}

// siblings returns the pods of the other synced nodes.
func siblings(c *census.Census, ordinal int) (pods []*corev1.Pod) {
	for _, o := range c.Observers(ordinal) {
		pods = append(pods, c.Get(o).Pod)
	}
	return pods
}

// turnLimit allows for a key that stops voting while the wait begins.
var turnLimit = step.Limit{Blocks: 2 * plan.Silence, Floor: time.Minute}

// begin waits until a validator may be stopped, and records its Resync transition. A key that
// has stopped voting gets a minimum signing height, because its signing state may be lost.
func (rs *resyncer) begin(ctx context.Context, ordinal int, r v1alpha1.ResyncRequest) error {
	r.ID = fmt.Sprintf("%s-%d", rs.s.Now().UTC().Format("20060102-150405"), rs.s.Held.Token())
	var t *v1alpha1.Transition
	var first int64
	err := rs.s.WaitBlocks(ctx, "a safe moment to stop "+rs.s.Order.Title(ordinal), turnLimit, rs.Patience.ReadyPoll,
		func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
			c, err := rs.Decide(ctx, ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			if first == 0 {
				first = c.Height
			}
			if c.Units.Unobserved() || c.Height == first && !c.Halted() && !pulse.Idle() {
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
				return step.Waiting("a pod template without the halt height"), rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, HaltHeight: new(int64(0))}})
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

// setLimits protects what a validator has to lose: data that may work gets a jail deadline, and is deleted first only with consent.
func setLimits(t *v1alpha1.Transition, c *census.Census, v census.Validator, mayMiss int64, silent bool) {
	mayWork := plan.DataMayWork(c, v)
	t.Resync.DeleteFirst = t.Resync.DeleteFirst || (c.Halted() || silent) && !mayWork
	if silent {
		t.MinSigningHeight = c.Height
	}
	if mayWork && mayMiss >= 0 && !t.Pause {
		t.JailHeight = c.Height + mayMiss
	}
}

// passesHaltHeight reports whether a resync deploys a template whose halt height is below the new data.
// An upgrade leaves that setting to a node that has not reached the height.
func passesHaltHeight(c *census.Census, ordinal int, t *v1alpha1.Transition) bool {
	u := c.Units.Each[ordinal]
	return t.FromRevision != t.ToRevision && u.HaltHeight > 0 && u.HaltHeight < c.Height && !control.Disabled("resync-halt-height")
}

func (rs *resyncer) recordStart(ctx context.Context, ordinal int, t *v1alpha1.Transition) error {
	err := rs.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: t})
	if err == nil && pruned(t.Resync, rs.Pending(ordinal).Resync) {
		return errors.Join(fault.New(fault.Config, "the ValidatorNetwork CRD lacks the fields for the user and the Kubernetes node of a resync Job").
			Hint("update the CRDs: %s", remedy.UpdateCRDs()), rs.Drop(ctx, ordinal))
	}
	if err == nil && t.FromRevision != t.ToRevision { // the binary from before an upgrade must not open the new data
		err = rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, Strategy: workload.Pin}})
	}
	return err
}

// pruned reports whether an older CRD has dropped what only the running pod could show.
func pruned(sent, stored *v1alpha1.ResyncRequest) bool {
	return stored == nil || stored.KubernetesNode != sent.KubernetesNode || stored.RunAsUser == nil && sent.RunAsUser != nil
}

// refuseStop accepts a validator that votes from a ready pod and that the chain can spare, or one
// whose key is silent. Between the two, another process may hold the key.
func (rs *resyncer) refuseStop(c *census.Census, v *census.Validator, mayMiss int64, silent bool) error {
	if err := plan.RefuseResync(rs.s.Network, c, v, mayMiss); err != nil || c.Halted() || control.Disabled("resync-quorum") {
		return err
	}
	// A node that has just started may be silent among its peers, which would count against its data.
	if silent && v.Member != nil && gate.Returning(c, v.Pod, plan.RestartTime(rs.s.Network)) {
		return fault.New(fault.Refused, "the pod of %s is still starting, and may sign again with its data", c.Title(v.Ordinal)).
			Hint("if it does not sign within %s of its start, %s", plan.RestartTime(rs.s.Network), remedy.CommandAgain)
	}
	votes := len(c.Commits) > 0 && c.Commits[len(c.Commits)-1].Voted(v.Identity.Address) && (workload.Ready(v.Pod) || c.Redundant(*v))
	// A validator that has just come back, or has voted nil, gets a deadline only once it counts as signing.
	if returning := c.SignedLately(v.Identity.Address) && !c.Signs(*v); !silent && (!votes || returning) {
		return fault.New(fault.Refused, "the key of %s has voted within the last %d blocks, but does not sign from a ready pod",
			c.Title(v.Ordinal), plan.Silence).
			Hint("if that continues, find and %s", remedy.StopSigner.As("stop the other process that has the key"))
	}
	return plan.RefuseRestart(rs.s.Network, c, v.Ordinal)
}
