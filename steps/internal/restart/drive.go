package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file has the loop that runs the state machine of package transition, for new and for interrupted work.

// Handler carries out an action, and returns the nodes that continue. If it also returns an error, that error concerns the other nodes.
type Handler func(ctx context.Context, nodes roster.Ordinals) (continuing roster.Ordinals, err error)

// Handlers are an operation's actions. Leave, Cancel, RollBack and Prove have defaults.
type Handlers map[transition.Action]Handler

// ForEach returns a Handler that acts on one node after another, and ends at the first error.
func ForEach(act func(ctx context.Context, ordinal int) error) Handler {
	return func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
		for _, ordinal := range nodes {
			if err := act(ctx, ordinal); err != nil {
				return nil, err
			}
		}
		return nodes, nil
	}
}

// Drive advances the transitions that this run has recorded and checked, from a phase to their end.
func (r *Runner) Drive(ctx context.Context, nodes roster.Ordinals, from transition.Phase, handlers Handlers) error {
	positions := map[int]position{}
	for _, ordinal := range nodes {
		positions[ordinal] = position{phase: from}
	}
	return r.drive(ctx, positions, handlers)
}

// Resume advances the transitions of one kind that an earlier run has left.
func (r *Runner) Resume(ctx context.Context, nodes roster.Ordinals, nodeStates *workload.NodeStates, handlers Handlers) error {
	if r.LastCensus != nil { // the earlier run may have left OnDelete, under which an evicted pod gets the untested template too
		bystanders, err := r.RecordBystanders(ctx, r.LastCensus, nodes)
		if err != nil {
			return err
		}
		nodes = nodes.Union(bystanders)
	}
	positions := map[int]position{}
	for _, ordinal := range nodes {
		seen := r.Observe(ordinal, nodeStates.ByOrdinal[ordinal])
		positions[ordinal] = position{transition.PhaseOf(r.PendingTransition(ordinal), seen), seen}
	}
	isRecorded := func(ordinal int) bool { return positions[ordinal].phase == transition.Recorded }
	if r.PendingTransition(nodes[0]).Kind == v1alpha1.TransitionRecover && slices.ContainsFunc(nodes, isRecorded) {
		for _, ordinal := range nodes { // a halted chain's nodes advance together
			positions[ordinal] = position{transition.Recorded, positions[ordinal].seen}
		}
	}
	return r.drive(ctx, positions, handlers)
}

// Observe describes a node whose transition an earlier run has recorded.
func (r *Runner) Observe(ordinal int, node workload.NodeState) transition.Observation {
	return transition.Observation{
		Resumed:      true,
		OldPodRuns:   gate.NeedsPodReplacement(node, r.PendingTransition(ordinal)),
		PodReady:     workload.IsReady(node.Pod),
		ScaledToZero: !node.ExpectsPod,
		LacksUpgrade: rollout.UpgradeThatOutdatesPod(r.session.Network, node) != nil,
	}
}

// position is a node's place in the state machine.
type position struct {
	phase transition.Phase
	seen  transition.Observation
}

// drive returns the last error, because an earlier one has not kept the other nodes from continuing.
func (r *Runner) drive(ctx context.Context, positions map[int]position, handlers Handlers) (lastErr error) {
	for {
		nodesByAction, nextPhase := map[transition.Action]roster.Ordinals{}, map[int]transition.Phase{}
		for _, ordinal := range slices.Sorted(maps.Keys(positions)) {
			if record, at := r.PendingTransition(ordinal), positions[ordinal]; record != nil && at.phase != transition.Ended {
				action, phase := transition.Next(record, at.phase, at.seen)
				nodesByAction[action], nextPhase[ordinal] = append(nodesByAction[action], ordinal), phase
			}
		}
		if len(nodesByAction) == 0 {
			return lastErr
		}
		action := slices.Min(slices.Collect(maps.Keys(nodesByAction)))
		continuing, err := r.handlerOf(action, handlers)(ctx, nodesByAction[action])
		if err != nil && len(continuing) == 0 {
			return err
		}
		lastErr = cmp.Or(err, lastErr)
		for _, ordinal := range nodesByAction[action] {
			if !continuing.Has(ordinal) {
				nextPhase[ordinal] = transition.Ended
			}
			positions[ordinal] = position{nextPhase[ordinal], positions[ordinal].seen}
		}
	}
}

func (r *Runner) handlerOf(action transition.Action, handlers Handlers) Handler {
	if handler, found := handlers[action]; found {
		return handler
	}
	return Handlers{
		transition.Leave:  func(context.Context, roster.Ordinals) (roster.Ordinals, error) { return nil, nil },
		transition.Cancel: ForEach(r.DropTransition),
		transition.RollBack: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
			nodeStates, err := r.ListNodeStates(ctx)
			if err != nil {
				return nil, err
			}
			return nil, r.rollBack(ctx, nodeStates, nodes, errors.New("an earlier run found that the new pod did not sign"))
		},
		transition.Prove: func(ctx context.Context, nodes roster.Ordinals) (roster.Ordinals, error) {
			return nil, r.VerifyOrRollBack(ctx, nodes, nil)
		},
	}[action]
}
