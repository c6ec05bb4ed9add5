package transition

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// ContinuesResync reports whether an earlier run has stopped a validator for the same request, so
// that the gate only has to follow it.
func (g *Gate) ContinuesResync(ordinal int, unit workload.Unit, r v1alpha1.ResyncRequest) bool {
	t := g.pending(ordinal)
	return t != nil && t.Kind == v1alpha1.TransitionResync && t.Stalled == "" && (!untouched(unit, t) || !unit.Asked) &&
		t.Resync.From == r.From && (t.Resync.Snapshot == r.Snapshot || r.From != "") && t.Resync.SHA256 == r.SHA256 && t.Resync.KeepOld == r.KeepOld
}

// PlanResync returns the transition that replaces a validator's chain data. It refuses a resync whose
// revision or key is not the intended one, and one that the validator's pod cannot carry out.
func (g *Gate) PlanResync(ctx context.Context, c *census.Census, v census.Validator, r v1alpha1.ResyncRequest) (*v1alpha1.Transition, error) {
	if t := g.pending(v.Ordinal); t != nil && t.Kind == v1alpha1.TransitionResync && t.Resync.Home != "" && t.Stalled == "" && !c.Units.Each[v.Ordinal].Asked {
		return nil, fault.New(fault.Refused, "a resync of %s with other options is unfinished", c.Title(v.Ordinal)).Hint("wait for reconcile to finish it, or run the command with its options")
	}
	t, err := g.planRevision(ctx, c, v)
	if err != nil {
		return nil, err
	}
	if r.From != "" {
		if r.Snapshot, err = g.addressOfData(ctx, c, v, r.From); err != nil {
			return nil, err
		}
	}
	set, err := workload.StatefulSetOf(ctx, g.s.Clients, g.s.Order, v.Ordinal)
	if err != nil {
		return nil, err
	}
	if nodepod.Runs(workload.TemplateNode(set)) {
		r.Home = ""
		err = g.checkNodeReplacer(ctx, c, v, t, r)
	} else {
		r.Home, err = g.checkJobReplacer(ctx, c, v, t, set, r)
	}
	t.Kind, t.Resync = v1alpha1.TransitionResync, &r
	return t, err
}

// planRevision keeps the pod's revision, unless its binary predates an upgrade and so cannot run on
// the new data.
func (g *Gate) planRevision(ctx context.Context, c *census.Census, v census.Validator) (*v1alpha1.Transition, error) {
	unit := c.Units.Each[v.Ordinal]
	if plan.PodPredates(g.s.Network, unit) == nil {
		return PlanRestart(ctx, g.s, c, v, false, chain.Upgrade{})
	}
	if u := plan.Predates(g.s.Network, unit.Template, unit.Image); u != nil {
		return nil, fault.New(fault.Refused, "the pod template of %s predates upgrade %q, and cannot run on current chain data", c.Title(v.Ordinal), u.Name).
			Hint("put the upgraded image into StatefulSet %s, then run the command again", c.Units.Order.StatefulSet(v.Ordinal))
	}
	t := Start(v1alpha1.TransitionResync, c.Height, unit)
	t.ToRevision, t.NoRollback = unit.Template, true
	return t, intendKey(ctx, g.s, c, v, t)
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

// BeginResync waits until a validator may be stopped, and records its Resync transition. A key that
// has stopped voting gets a minimum signing height, because its signing state may be lost.
func (g *Gate) BeginResync(ctx context.Context, ordinal int, r v1alpha1.ResyncRequest) error {
	r.ID = fmt.Sprintf("%s-%d", g.s.Now().UTC().Format("20060102-150405"), g.s.Held.Token())
	var t *v1alpha1.Transition
	var refused error
	var first int64
	err := g.s.WaitBlocks(ctx, "a safe moment to stop "+g.s.Order.Title(ordinal), turnLimit, g.patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		c, err := g.Decide(ctx, ordinal)
		if err != nil {
			return false, "", err
		}
		if first == 0 {
			first = c.Height
		}
		if c.Units.Unobserved() || c.Height == first && !c.Halted() && !pulse.Idle() {
			return false, fmt.Sprintf("a block after height %d", c.Height), nil
		}
		if c.Halted() {
			g.s.CompareAppHashes(ctx, c)
		}
		v := c.Get(ordinal)
		mayMiss := MayMiss(ctx, g.s, v)
		silent := !c.Halted() && Silent(ctx, g.s, c, v.Identity.Address, plan.Silence)
		if refused = g.refuseStop(c, v, mayMiss, silent); refused != nil {
			return false, step.Line(refused), nil //nolint:nilerr // a refusal may pass
		}
		if t, err = g.PlanResync(ctx, c, *v, r); err != nil {
			return false, "", err
		}
		g.permit(ordinal, c.Taken)
		t.Resync.DeleteFirst = r.DeleteFirst || c.Halted()
		if silent {
			t.MinSigningHeight = c.Height
		} else if c.Signs(*v) && mayMiss >= 0 {
			t.JailHeight = c.Height + mayMiss
		}
		return true, "", nil
	})
	if fault.Is(err, fault.TimedOut) && refused != nil {
		return refused
	}
	if err == nil {
		err = g.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: t})
	}
	return err
}

// refuseStop accepts a validator that votes from a ready pod and that the chain can spare, or one
// whose key is silent. Between the two, another process may hold the key.
func (g *Gate) refuseStop(c *census.Census, v *census.Validator, mayMiss int64, silent bool) error {
	if err := plan.RefuseResync(g.s.Network, c, v, mayMiss); err != nil || c.Halted() || control.Disabled("resync-quorum") {
		return err
	}
	votes := len(c.Commits) > 0 && c.Commits[len(c.Commits)-1].Voted(v.Identity.Address) && workload.Ready(v.Pod)
	// A validator that has just come back gets a deadline only once it counts as signing.
	if returning := c.Streak(v.Identity.Address) > 0 && !c.Signs(*v); !silent && (!votes || returning) {
		return fault.New(fault.Refused, "the key of %s has voted within the last %d blocks, but does not sign from a ready pod", c.Title(v.Ordinal), plan.Silence).
			Hint("if that continues, find and stop the other process that has the key")
	}
	return plan.RefuseRestart(g.s.Network, c, v.Ordinal)
}

// Resynced reports whether an earlier attempt of this run has already replaced the data.
func Resynced(s *step.Session) bool {
	p, _ := plan.Recorded(s.Network.Status.LastOperation) // an unreadable plan is not this run's
	return p.Resyncing != nil && p.Resyncing.Synced && p.Resyncing.Run == s.Common.RunUID
}
