// Package gate stops and starts the pods of chain nodes, after checking that this is safe. No other package stops or
// starts a node.
//
// A run is one Job or Workflow that carries out an operation. It first records each restart in the ValidatorNetwork's
// status as a transition, so that a later run can finish the restart after an interruption. A restart goes through this
// package as follows.
//
// PlanRestart and CheckJailRisk prepare the transition, with the intended revision, the consensus key and the height at
// which the validator would be jailed. BeginTransitions records it. ApplyWorkloadChanges updates the StatefulSet so
// that the new pod gets the intended revision; package rollout computes that update. Stop runs the checks of package
// precondition, and deletes the pod.
//
// Package restart continues from there: it verifies that the new pod signs, rolls back a failed pod template, and
// repairs peer connections.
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
	session  *step.Session
	Timeouts readiness.Timeouts
	// ResumesEarlierRun is true if the transitions were left by an earlier run. No user is watching such a run, so the
	// gate does not wait for a user's action or for a halted chain.
	ResumesEarlierRun bool
	// LongestBlockGap is the longest time between two blocks that the gate has seen.
	LongestBlockGap time.Duration
	// LastCensus is the latest census; nil until TakeCensus is called.
	LastCensus *census.Census
	// Baselines compares restarted nodes with their state before the restart.
	Baselines *Baselines
	// WorkingNodes are the validators that were signing, and the non-validator nodes that were synced, at the last
	// call of TakeCensusWithPeers.
	WorkingNodes roster.Ordinals

	slowestRestart    time.Duration // the longest measured start or restart, if it was longer than expected
	slowRestartAdvice remedy.Advice // what the user can do if that time makes a restart too risky
	deadlineExtension time.Duration // added to MaxCheckAge for the attempt after a slow API server has let the checks expire
	// imagesCheckedAt holds the time at which the images of each pod's successor were last found to be pullable.
	imagesCheckedAt map[replacementKey]time.Time
	// jailRefusals holds, for each pod, the refusal of the last jail check at which its validator was signing; nil if it passed.
	jailRefusals map[types.UID]error
}

// New returns a gate for the restarts that the session's run begins.
func New(s *step.Session, timeouts readiness.Timeouts) *Gate {
	g := &Gate{session: s, Timeouts: timeouts, imagesCheckedAt: map[replacementKey]time.Time{}}
	g.Baselines = &Baselines{gate: g, dataChecked: map[types.UID]bool{}, historyChecked: map[types.UID]bool{}}
	return g
}

// TakeCensus observes the pods and the chain, and stores the result in LastCensus. changingNodes are the nodes whose
// restart is being verified. The census avoids them as a source for the chain's state, because they are not known to
// work yet.
func (g *Gate) TakeCensus(ctx context.Context, changingNodes ...int) (*census.Census, error) {
	observed, err := g.session.TakeCensus(ctx, census.Options{DesiredValidators: g.session.DesiredValidators, ChangingNodes: changingNodes})
	if err != nil {
		return nil, err
	}
	g.LastCensus = observed
	for _, gap := range chain.BlockIntervals(observed.Commits) {
		g.LongestBlockGap = max(g.LongestBlockGap, gap)
	}
	return observed, nil
}

// UpdateStatus changes the ValidatorNetwork's status. The write carries the lock's fencing token, so it fails if
// another run has taken over the lock.
func (g *Gate) UpdateStatus(ctx context.Context, change func(*v1alpha1.ValidatorNetwork)) error {
	n, err := g.session.Store.UpdateStatus(ctx, g.session.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		change(n)
		return true
	})
	if err == nil {
		g.session.Network = n
	}
	return err
}

// BeginTransitions records transitions, by ordinal. They replace any transitions that the nodes had.
func (g *Gate) BeginTransitions(ctx context.Context, transitions map[int]*v1alpha1.Transition) error {
	for _, ordinal := range slices.Sorted(maps.Keys(transitions)) {
		g.Baselines.recordBaselineFromCensus(ctx, ordinal, transitions[ordinal])
	}
	return g.UpdateStatus(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for ordinal, restart := range transitions {
			network.SetTransition(n, ordinal, restart)
		}
	})
}

// PendingTransition returns a copy of a node's transition; nil if it has none.
func (g *Gate) PendingTransition(ordinal int) *v1alpha1.Transition {
	return network.TransitionOf(g.session.Network, ordinal)
}

// EditTransitions changes the pending transitions of validators.
func (g *Gate) EditTransitions(ctx context.Context, ordinals roster.Ordinals, change func(*v1alpha1.Transition)) error {
	return g.UpdateStatus(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, ordinal := range ordinals {
			if t := network.TransitionOf(n, ordinal); t != nil {
				change(t)
				network.SetTransition(n, ordinal, t)
			}
		}
	})
}

// DropTransition removes a transition that had no effect.
func (g *Gate) DropTransition(ctx context.Context, ordinal int) error {
	return g.UpdateStatus(ctx, func(n *v1alpha1.ValidatorNetwork) { network.SetTransition(n, ordinal, nil) })
}

// ListNodeStates lists each node's workload and pod, after the StatefulSet controller has observed every current spec.
func (g *Gate) ListNodeStates(ctx context.Context) (nodeStates *workload.NodeStates, err error) {
	err = g.session.Wait(ctx, "the StatefulSet controller", time.Minute, 100*time.Millisecond,
		func(ctx context.Context) (_ step.PollResult, err error) {
			nodeStates, err = g.session.Workload.List(ctx)
			return step.DoneIf(err == nil && !nodeStates.HasUnobservedChange(), "the revisions of the current spec"), err
		})
	return nodeStates, err
}

// RolloutPlanner returns the planner that decides which pod template revision each node gets.
func (g *Gate) RolloutPlanner(nodeStates *workload.NodeStates) *rollout.Planner {
	return rollout.NewPlanner(g.session.Network, nodeStates)
}

// ApplyWorkloadChanges changes pod templates and update strategies.
func (g *Gate) ApplyWorkloadChanges(ctx context.Context, updates []workload.Update) error {
	_, err := g.session.Workload.Apply(ctx, updates, g.session.WorkloadWriteAuth())
	return err
}

// ReportReverted emits a warning event for each of the updates that has discarded an undeployed pod template, by
// returning the workload to an earlier revision.
func ReportReverted(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, updates []workload.Update) {
	for _, update := range updates {
		if update.BaseRevision != "" {
			session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventTemplateReverted, rollout.RevertedChangeMessage(nodeStates, update.Ordinal, update.Image))
		}
	}
}

// PauseRollouts configures the workloads so that Kubernetes restarts no validator when a pod template changes. It
// returns the current workloads.
func (g *Gate) PauseRollouts(ctx context.Context) (*workload.NodeStates, error) {
	nodeStates, err := g.ListNodeStates(ctx)
	if err != nil {
		return nil, err
	}
	if pauses := g.RolloutPlanner(nodeStates).UpdatesToPause(g.session.DesiredNodes()); len(pauses) > 0 {
		if err := g.ApplyWorkloadChanges(ctx, pauses); err != nil {
			return nil, err
		}
		if nodeStates, err = g.ListNodeStates(ctx); err != nil {
			return nil, err
		}
	}
	return g.releaseGitOpsHolds(ctx, nodeStates)
}

// KeepRevisionsOnEviction ensures that an evicted pod is recreated with the revision that it runs now. It pauses the
// rollouts, and sets the update strategy OnDelete wherever Kubernetes would otherwise use an older revision.
func (g *Gate) KeepRevisionsOnEviction(ctx context.Context) error {
	nodeStates, err := g.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	return g.ApplyWorkloadChanges(ctx, g.RolloutPlanner(nodeStates).UpdatesToPin())
}

// OldPodStillExists reports whether the pod that a transition is to replace still exists and is not terminating.
func OldPodStillExists(node workload.NodeState, restart *v1alpha1.Transition) bool {
	return node.Pod != nil && string(node.Pod.UID) == restart.Pod && node.Pod.DeletionTimestamp == nil
}

// JoinNames lists validators for a message.
func (g *Gate) JoinNames(ordinals roster.Ordinals) string {
	names := make([]string, len(ordinals))
	for i, o := range ordinals {
		names[i] = g.session.Layout.Name(o)
	}
	return strings.Join(names, ", ")
}

// DropUnstartedTransitions removes the transitions whose pods were not deleted, and returns their validators.
func (g *Gate) DropUnstartedTransitions(ctx context.Context, ordinals roster.Ordinals) (dropped roster.Ordinals, err error) {
	nodeStates, err := g.PauseRollouts(ctx)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range ordinals {
		if OldPodStillExists(nodeStates.ByOrdinal[ordinal], g.PendingTransition(ordinal)) {
			if err := g.DropTransition(ctx, ordinal); err != nil {
				return nil, err
			}
			g.session.Log.Info("the restart has not begun, and needs new checks", "validator", g.session.LogID(ordinal))
			dropped = append(dropped, ordinal)
		}
	}
	return dropped, nil
}
