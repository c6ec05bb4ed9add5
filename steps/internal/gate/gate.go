// Package gate stops and starts the pods of chain nodes, after checking that this is safe. No other package stops or
// starts a node.
//
// A run is one Job or Workflow that carries out an operation. It first records each restart in the ValidatorNetwork's
// status as a transition, so that a later run can finish the restart after an interruption. The steps are:
//
// PlanRestart and CheckJailRisk prepare the transition, with the intended revision, the consensus key and the height
// at which the validator would be jailed. BeginTransitions records it. ApplyWorkloadChanges updates the StatefulSet
// as package rollout has decided. Stop runs the checks of package admission, and deletes the pod.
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
	// ResumesEarlierRun is true if the transitions were left by an earlier run. No user is watching them, so the gate
	// does not wait for a user's action or for a halted chain.
	Inherited bool
	// LongestBlockGap is the longest time between two blocks that the gate has seen.
	Gap time.Duration
	// LastCensus is the latest census (the observed state of the pods and the chain); nil until TakeCensus is called.
	Last *census.Census
	// Baselines compares restarted nodes with their state before the restart.
	Baselines *Baselines
	// WorkingNodes are the validators that were signing, and the non-validator nodes that were synced, at the last
	// call of TakeCensusWithPeers.
	Signing roster.Ordinals

	slowest time.Duration // the longest downtime of a completed restart, if it was longer than expected
	late    time.Duration // added to MaxCheckAge after a slow API server has missed that deadline
	// recordedTransitions holds the transitions that this run has recorded, including fields that an older CRD
	// prunes.
	begun map[int]*v1alpha1.Transition
	// imagesCheckedAt holds the time at which the images for each replacement were last checked.
	pulled map[replacement]time.Time
}

// New returns a gate for the restarts that the session's run begins.
func New(s *step.Session, timeouts readiness.Patience) *Gate {
	g := &Gate{s: s, Patience: timeouts, begun: map[int]*v1alpha1.Transition{}, pulled: map[replacement]time.Time{}}
	g.Baselines = &Baselines{g: g, keptData: map[types.UID]bool{}, sameHistory: map[types.UID]bool{}}
	return g
}

var updateCRDs = remedy.New("update the CRDs: %s", remedy.UpdateCRDs())

// TakeCensus observes the pods and the chain, and stores the result in LastCensus. It avoids reading the chain's
// state from changingNodes, because those nodes are being verified.
func (g *Gate) Census(ctx context.Context, changingNodes ...int) (*census.Census, error) {
	observed, err := g.s.Take(ctx, census.Options{Wanted: g.s.Wanted, Subjects: changingNodes})
	if err != nil {
		return nil, err
	}
	g.Last = observed
	for _, gap := range chain.Gaps(observed.Commits) {
		g.Gap = max(g.Gap, gap)
	}
	return observed, nil
}

// UpdateStatus changes the ValidatorNetwork's status. The write carries the lock's fencing token, so it fails if
// another run has taken over the lock.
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

// BeginTransitions records transitions, by ordinal. They replace any transitions that the nodes had.
func (g *Gate) Begin(ctx context.Context, transitions map[int]*v1alpha1.Transition) error {
	for _, ordinal := range slices.Sorted(maps.Keys(transitions)) {
		g.Baselines.takeFromCensus(ctx, ordinal, transitions[ordinal])
	}
	err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for ordinal, restart := range transitions {
			network.SetTransition(n, ordinal, restart)
		}
	})
	if err != nil {
		return err
	}
	for ordinal, restart := range transitions {
		if stored := g.Pending(ordinal); stored == nil || stored.Pause != restart.Pause { // the API server prunes unknown fields
			return fault.New(fault.Config, "the ValidatorNetwork CRD lacks fields of status.roster.transition, so an interrupted restart could not be finished").
				Hint("%s", updateCRDs)
		}
		if restart.Before != nil && network.Transition(g.s.Network, ordinal).Before == nil {
			g.s.Warn(remedy.New("the ValidatorNetwork CRD lacks status.roster.transition.before, so only this run can compare %s with its previous pod; %s",
				g.s.Order.Name(ordinal), updateCRDs))
		}
	}
	return nil
}

// PendingTransition returns a copy of a node's transition; nil if it has none. It restores the fields that an older
// CRD has pruned.
func (g *Gate) Pending(ordinal int) *v1alpha1.Transition {
	restart := network.Transition(g.s.Network, ordinal)
	if recorded := g.begun[ordinal]; restart != nil && recorded != nil && restart.Before == nil && restart.Pod == recorded.Pod {
		restart.Before, restart.TrialSeconds = recorded.Before.DeepCopy(), recorded.TrialSeconds
	}
	return restart
}

// EditTransitions changes the pending transitions of validators.
func (g *Gate) Edit(ctx context.Context, ordinals roster.Ordinals, change func(*v1alpha1.Transition)) error {
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		for _, ordinal := range ordinals {
			if t := network.Transition(n, ordinal); t != nil {
				change(t)
				network.SetTransition(n, ordinal, t)
			}
		}
	})
}

// MarkStalled marks transitions as needing manual intervention, and stores the advice of the error cause with them.
// It returns cause.
func (g *Gate) Stall(ctx context.Context, ordinals roster.Ordinals, cause error) error {
	if len(ordinals) == 0 {
		return cause
	}
	advice := step.Advice(g.s.CompleteHints(cause))
	if control.Disabled("stalled-advice") {
		cause = fault.New(fault.CodeOf(cause), "the transition has stalled")
		advice = step.Advice(cause)
	}
	if err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.Stall(n, ordinals, advice) }); err != nil {
		return err
	}
	return fault.About(cause, fault.Subject{Validators: g.s.Order.Names(ordinals)})
}

// DropTransition removes a transition that had no effect.
func (g *Gate) Drop(ctx context.Context, ordinal int) error {
	return g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.SetTransition(n, ordinal, nil) })
}

// ListNodeStates lists each node's workload and pod, after the StatefulSet controller has observed every current spec.
func (g *Gate) Units(ctx context.Context) (nodeStates *workload.Units, err error) {
	err = g.s.Wait(ctx, "the StatefulSet controller", time.Minute, 100*time.Millisecond,
		func(ctx context.Context) (_ step.Outcome, err error) {
			nodeStates, err = g.s.Workload.List(ctx)
			return step.DoneIf(err == nil && !nodeStates.Unobserved(), "the revisions of the current spec"), err
		})
	return nodeStates, err
}

// RolloutFacts returns the state from which package rollout decides the revision of each node.
func (g *Gate) Facts(nodeStates *workload.Units) *rollout.Facts {
	return rollout.Of(g.s.Network, nodeStates)
}

// ApplyWorkloadChanges changes pod templates and update strategies.
func (g *Gate) Apply(ctx context.Context, plans []workload.SetPlan) error {
	_, err := g.s.Workload.Apply(ctx, plans, g.s.Change())
	return err
}

// ReportReverted emits a warning event for each workload whose undeployed pod template the plans have replaced.
func ReportReverted(ctx context.Context, session *step.Session, nodeStates *workload.Units, plans []workload.SetPlan) {
	for _, p := range plans {
		if p.Base != "" {
			session.Event(ctx, network.Warning, "TemplateReverted", rollout.Reverted(nodeStates, p.Node, p.Image))
		}
	}
}

// PauseRollouts configures the StatefulSets so that Kubernetes restarts no validator when a pod template changes. It
// returns the current workloads.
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

// SettleUpdateStrategies gives each StatefulSet the update strategy under which an evicted pod is recreated with the
// same revision.
func (g *Gate) Settle(ctx context.Context) error {
	u, err := g.Pause(ctx)
	if err != nil {
		return err
	}
	return g.Apply(ctx, g.Facts(u).Pins())
}

// OldPodStillExists reports whether the pod that a transition is to replace still exists and is not terminating.
func Untouched(node workload.Unit, restart *v1alpha1.Transition) bool {
	return node.Pod != nil && string(node.Pod.UID) == restart.Pod && node.Pod.DeletionTimestamp == nil
}

// JoinNames lists validators for a message.
func (g *Gate) Names(ordinals roster.Ordinals) string {
	names := make([]string, len(ordinals))
	for i, o := range ordinals {
		names[i] = g.s.Order.Name(o)
	}
	return strings.Join(names, ", ")
}

// DropUnstartedTransitions removes the transitions whose pods were not deleted, and returns their validators.
func (g *Gate) DropUntouched(ctx context.Context, ordinals roster.Ordinals) (dropped roster.Ordinals, err error) {
	u, err := g.Pause(ctx)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range ordinals {
		if Untouched(u.Each[ordinal], g.Pending(ordinal)) {
			if err := g.Drop(ctx, ordinal); err != nil {
				return nil, err
			}
			g.s.Log.Info("the restart has not begun, and needs new checks", "validator", g.s.ID(ordinal))
			dropped = append(dropped, ordinal)
		}
	}
	return dropped, nil
}
