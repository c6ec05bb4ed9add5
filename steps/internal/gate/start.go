package gate

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file decides whether a restarted chain node is still making progress with its start, so that a slow start is not
// mistaken for a failure.

// StartTimeout returns how long a new pod can go without progress before it counts as failed. It is the setting
// readyTimeout, or twice the expected time of a restart if that is longer. The expected time comes from
// spec.safety.restartSeconds, or from an earlier restart of this operation.
func (g *Gate) StartTimeout() time.Duration {
	return max(g.Timeouts.StartLimit(g.session.Network), 2*g.slowestRestart)
}

// slowStartFactor extends the wait for a node without measurable progress: the node counts as starting for this many
// times StartTimeout. A node opens its RPC port only at the end of its start, so until then a slow process cannot be
// distinguished from a hung process.
const slowStartFactor = 5

// StartTracker distinguishes new pods that are slow from those that fail.
type StartTracker struct {
	verifier *Verifier
	limit    time.Duration    // how long a node without measurable progress counts as starting
	now      func() time.Time // by the cluster's clock
	pods     map[types.UID]*startState
}

type startState struct {
	lastProgress time.Time // when the pod was first seen, or last made progress
	responded    bool      // the node has responded to an RPC query at least once
	height       int64     // the highest block that the node has reported
}

// NewStartTracker returns a StartTracker that has seen no pod. The verifier must check the same pods.
func (g *Gate) NewStartTracker(verifier *Verifier) *StartTracker {
	return &StartTracker{verifier: verifier, limit: slowStartFactor * g.StartTimeout(), now: g.session.Now, pods: map[types.UID]*startState{}}
}

// ObserveProgress reports whether any of the validators' pods makes progress with its start, or is terminating within its
// grace period. nodes holds the status of the nodes that have responded.
//
// Two more cases count as progress, but only for the time st.limit. The first is a node that syncs blocks without
// getting closer to the chain's latest block. The second is a process that has not crashed, but has not opened its RPC
// port yet, and has no other way to show activity.
func (st *StartTracker) ObserveProgress(nodeStates *workload.NodeStates, nodes map[int]chain.Node, ordinals roster.Ordinals) (progress bool) {
	for _, ordinal := range ordinals {
		pod := nodeStates.ByOrdinal[ordinal].Pod
		if pod == nil || pod.DeletionTimestamp != nil {
			progress = progress || pod != nil && st.now().Before(pod.DeletionTimestamp.Time)
			continue
		}
		if st.pods[pod.UID] == nil {
			st.pods[pod.UID] = &startState{lastProgress: time.Now()}
		}
		state := st.pods[pod.UID]
		if st.verifier.IsStartProgressing(roster.Ordinals{ordinal}) {
			progress, state.lastProgress = true, time.Now()
		}
		node, responds := nodes[ordinal]
		starting := !responds && !state.responded &&
			RunsWithoutCrash(pod) && !st.verifier.watcherOf(ordinal).ReportsActivity(ordinal)
		syncing := responds && node.CatchingUp && node.Height > state.height
		state.responded, state.height = state.responded || responds, max(state.height, node.Height)
		progress = progress || (starting || syncing) && time.Since(state.lastProgress) < st.limit
	}
	return progress && !guardswitch.DisabledByTest("slow-start")
}

// AllResponded reports whether ObserveProgress has seen the current process of each node respond.
func (st *StartTracker) AllResponded(nodeStates *workload.NodeStates, ordinals roster.Ordinals) bool {
	return !slices.ContainsFunc(ordinals, func(ordinal int) bool {
		pod := nodeStates.ByOrdinal[ordinal].Pod
		return pod == nil || st.pods[pod.UID] == nil || !st.pods[pod.UID].responded || !RunsWithoutCrash(pod)
	})
}

// RunsWithoutCrash reports whether an init container or the node's container runs, and none of them has failed.
func RunsWithoutCrash(pod *corev1.Pod) bool {
	nodeContainer := workload.NodeContainer(pod).Name
	statuses := slices.DeleteFunc(slices.Clone(pod.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool { return c.Name != nodeContainer })
	statuses = append(statuses, pod.Status.InitContainerStatuses...)
	return slices.ContainsFunc(statuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil }) &&
		!slices.ContainsFunc(statuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 }) && workload.StartupProblem(pod) == ""
}

// NodeStatuses returns the RPC status of the nodes that respond. It reuses the responses in the census, and queries
// only the other nodes. The census may be nil.
func (g *Gate) NodeStatuses(ctx context.Context, observed *census.Census, ordinals roster.Ordinals) map[int]chain.Node {
	statuses := map[int]chain.Node{}
	var unqueried []int
	for _, ordinal := range ordinals {
		var v *census.Validator
		if observed != nil {
			v = observed.Get(ordinal)
		}
		switch {
		case v != nil && v.Node != nil:
			statuses[ordinal] = *v.Node
		case v == nil || v.NodeErr == nil && v.Pod != nil:
			unqueried = append(unqueried, ordinal)
		}
	}
	nodes, _ := g.session.QueryNodeStatus(ctx, unqueried) // a node that does not respond has not started
	for ordinal, status := range nodes {
		statuses[ordinal] = status
	}
	return statuses
}

// AwaitStart waits until the new pods of some nodes have started, as judged by hasStarted. It creates the pods that a StatefulSet
// holds back, extends StartTimeout while a slow start makes progress, and fails if a pod cannot start.
func (g *Gate) AwaitStart(
	ctx context.Context, goal string, verifier *Verifier, nodes roster.Ordinals, interval time.Duration,
	hasStarted func(context.Context, *step.BlockMonitor, *workload.NodeStates) (step.PollResult, error),
) error {
	return g.WaitWithActions(ctx, goal, step.WaitLimit{MinDuration: g.StartTimeout()}, interval,
		func(ctx context.Context, blocks *step.BlockMonitor, actions *PodActions) (step.PollResult, error) {
			nodeStates, err := g.session.Workload.List(ctx)
			if err != nil {
				return step.PollResult{}, err
			}
			actions.StartDelayedPodsOf = nodeStates
			startErr := verifier.CheckPods(ctx, nodeStates, nodes)
			outcome, err := hasStarted(ctx, blocks, nodeStates)
			if err == nil && outcome.Done {
				return outcome, nil
			}
			for _, ordinal := range nodes {
				outcome.WaitingFor = cmp.Or(verifier.PodProblem(ordinal), outcome.WaitingFor)
			}
			outcome.Failure = cmp.Or(outcome.Failure, startErr)
			return outcome.WithProgress(verifier.IsStartProgressing(nodes)), err
		})
}
