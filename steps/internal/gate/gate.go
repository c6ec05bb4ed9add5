// Package gate stops and starts the pods of chain nodes, after checking that this is safe. No other package stops or
// starts a node.
//
// Each restart is first recorded in the ValidatorNetwork's status as a transition, so that a later run can finish it
// if this run is interrupted. PlanRestart and CheckJailRisk prepare the transition with the intended revision,
// consensus key and jail deadline. Begin records it. Apply updates the StatefulSet as package rollout has decided.
// Stop runs the checks of package admission, and deletes the pod.
//
// Package restart does what follows: it verifies that the new pod signs (the proof), rolls back a failed pod
// template, and repairs peer connections.
//
// Nodes are identified by their ordinal, which is their index in the network.
package gate

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Gate records, checks and performs the pod deletions of a run that holds the network's lock.
type Gate struct {
	s        *step.Session
	Patience readiness.Patience
	// Inherited is true if the transitions were left by an earlier run. No user is watching them, so the gate does not
	// wait for a user's action or for a halted chain.
	Inherited bool
	// Gap is the longest time between two blocks that the gate has seen.
	Gap time.Duration
	// Last is the latest census (a snapshot of the pods and the chain); nil before the first.
	Last *census.Census
	// Baselines compares restarted nodes with their state before the restart.
	Baselines *Baselines
	// Signing are the nodes that were signing or following the chain at the last call of Decide.
	Signing roster.Ordinals

	slowest time.Duration // the longest downtime of a completed restart, if it was longer than expected
	late    time.Duration // added to DecisionLife after a slow API server has missed that deadline
	// begun holds the transitions that this run has recorded, including fields that an older CRD prunes.
	begun map[int]*v1alpha1.Transition
	// pulled holds the time at which the images for each replacement were last checked.
	pulled map[replacement]time.Time
}

// New returns the gate for a run's own transitions.
func New(s *step.Session, p readiness.Patience) *Gate {
	g := &Gate{s: s, Patience: p, begun: map[int]*v1alpha1.Transition{}, pulled: map[replacement]time.Time{}}
	g.Baselines = &Baselines{g: g, keptData: map[types.UID]bool{}, sameHistory: map[types.UID]bool{}}
	return g
}

var updateCRDs = remedy.New("update the CRDs: %s", remedy.UpdateCRDs())

// Census takes a snapshot of the pods and the chain. It does not read the chain's state from the nodes of subjects,
// because those are being verified.
func (g *Gate) Census(ctx context.Context, subjects ...int) (*census.Census, error) {
	c, err := g.s.Take(ctx, census.Options{Wanted: g.s.Wanted, Subjects: subjects})
	if err != nil {
		return nil, err
	}
	g.Last = c
	for _, gap := range chain.Gaps(c.Commits) {
		g.Gap = max(g.Gap, gap)
	}
	return c, nil
}

// Record updates the ValidatorNetwork's status with the run's fencing token.
func (g *Gate) Record(ctx context.Context, change func(*v1alpha1.ValidatorNetwork)) error {
	n, err := g.s.Store.UpdateStatus(ctx, g.s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		change(n)
		return true
	})
	if err == nil {
		g.s.Network = n
	}
	return err
}

// Begin records transitions, and replaces any that the validators had.
func (g *Gate) Begin(ctx context.Context, all map[int]*v1alpha1.Transition) error {
	for _, o := range slices.Sorted(maps.Keys(all)) {
		g.Baselines.takeFromCensus(ctx, o, all[o])
	}
	err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for o, t := range all {
			network.SetTransition(n, o, t)
		}
	})
	if err != nil {
		return err
	}
	for o, t := range all {
		if stored := g.Pending(o); stored == nil || stored.Pause != t.Pause { // the API server prunes unknown fields
			return fault.New(fault.Config, "the ValidatorNetwork CRD lacks fields of status.roster.transition, so an interrupted restart could not be finished").
				Hint("%s", updateCRDs)
		}
		if t.Before != nil && network.Transition(g.s.Network, o).Before == nil {
			g.s.Warn(remedy.New("the ValidatorNetwork CRD lacks status.roster.transition.before, so only this run can compare %s with its previous pod; %s", g.s.Order.Name(o), updateCRDs))
		}
	}
	return nil
}

// Pending returns a copy of a validator's transition; nil if it has none.
func (g *Gate) Pending(ordinal int) *v1alpha1.Transition {
	t := network.Transition(g.s.Network, ordinal)
	if own := g.begun[ordinal]; t != nil && own != nil && t.Before == nil && t.Pod == own.Pod {
		t.Before, t.TrialSeconds = own.Before.DeepCopy(), own.TrialSeconds
	}
	return t
}

// Edit changes the pending transitions of validators.
func (g *Gate) Edit(ctx context.Context, ordinals roster.Ordinals, change func(*v1alpha1.Transition)) error {
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, o := range ordinals {
			if t := network.Transition(n, o); t != nil {
				change(t)
				network.SetTransition(n, o, t)
			}
		}
	})
}

// Stall marks transitions as needing manual intervention, stores the advice of cause with them, and returns cause.
func (g *Gate) Stall(ctx context.Context, ordinals roster.Ordinals, cause error) error {
	if len(ordinals) == 0 {
		return cause
	}
	why := step.Advice(g.s.CompleteHints(cause))
	if control.Disabled("stalled-advice") {
		cause = fault.New(fault.CodeOf(cause), "the transition has stalled")
		why = step.Advice(cause)
	}
	if err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.Stall(n, ordinals, why) }); err != nil {
		return err
	}
	return fault.About(cause, fault.Subject{Validators: g.s.Order.Names(ordinals)})
}

// Drop removes a transition that had no effect.
func (g *Gate) Drop(ctx context.Context, ordinal int) error {
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.SetTransition(n, ordinal, nil) })
}

// Units lists each node's workload and pod, after the StatefulSet controller has observed every current spec.
func (g *Gate) Units(ctx context.Context) (u *workload.Units, err error) {
	err = g.s.Wait(ctx, "the StatefulSet controller", time.Minute, 100*time.Millisecond, func(ctx context.Context) (_ step.Outcome, err error) {
		u, err = g.s.Workload.List(ctx)
		return step.DoneIf(err == nil && !u.Unobserved(), "the revisions of the current spec"), err
	})
	return u, err
}

// Facts returns the state from which package rollout decides the revision of each node.
func (g *Gate) Facts(u *workload.Units) *rollout.Facts { return rollout.Of(g.s.Network, u) }

// Apply changes pod templates and update strategies.
func (g *Gate) Apply(ctx context.Context, plans []workload.SetPlan) error {
	_, err := g.s.Workload.Apply(ctx, plans, g.s.Change())
	return err
}

// ReportReverted emits an event for each pending template of u that the plans have replaced.
func ReportReverted(ctx context.Context, s *step.Session, u *workload.Units, plans []workload.SetPlan) {
	for _, p := range plans {
		if p.Base != "" {
			s.Event(ctx, network.Warning, "TemplateReverted", rollout.Reverted(u, p.Node, p.Image))
		}
	}
}

// Pause stops Kubernetes from restarting the network's validators when a template changes.
func (g *Gate) Pause(ctx context.Context) (*workload.Units, error) {
	u, err := g.Units(ctx)
	if err != nil {
		return nil, err
	}
	if pauses := g.Facts(u).Pauses(g.s.WantedNodes()); len(pauses) > 0 {
		if err := g.Apply(ctx, pauses); err != nil {
			return nil, err
		}
		if u, err = g.Units(ctx); err != nil {
			return nil, err
		}
	}
	return g.releaseHolds(ctx, u)
}

// Settle gives each StatefulSet the update strategy under which an evicted pod is recreated with the same revision.
func (g *Gate) Settle(ctx context.Context) error {
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	return g.Apply(ctx, g.Facts(u).Pins())
}

// Untouched reports whether the pod that a transition is to replace still exists and is not terminating.
func Untouched(u workload.Unit, t *v1alpha1.Transition) bool {
	return u.Pod != nil && string(u.Pod.UID) == t.Pod && u.Pod.DeletionTimestamp == nil
}

// Names lists validators for a message.
func (g *Gate) Names(ordinals roster.Ordinals) string {
	names := make([]string, len(ordinals))
	for i, o := range ordinals {
		names[i] = g.s.Order.Name(o)
	}
	return strings.Join(names, ", ")
}

// DropUntouched removes the transitions whose pods were not deleted, and returns their validators.
func (g *Gate) DropUntouched(ctx context.Context, ordinals roster.Ordinals) (dropped roster.Ordinals, err error) {
	u, err := g.Pause(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range ordinals {
		if Untouched(u.Each[o], g.Pending(o)) {
			if err := g.Drop(ctx, o); err != nil {
				return nil, err
			}
			g.s.Log.Info("the restart has not begun, and needs new checks", "validator", g.s.ID(o))
			dropped = append(dropped, o)
		}
	}
	return dropped, nil
}
