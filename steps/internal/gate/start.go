package gate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// StartLimit is how long a new pod may show no progress: readyTimeout, or twice the time of a
// restart if spec.safety.restartSeconds or an earlier restart of this run shows that to be longer.
func (g *Gate) StartLimit() time.Duration {
	return max(g.Patience.StartLimit(g.s.Network), 2*g.slowest)
}

// startExtensions is the multiple of StartLimit for which a node without measurable progress counts as starting. A
// node opens its RPC port only at the end of its start, so until then a slow process is indistinguishable from a
// hung one.
const startExtensions = 5

// Starts distinguishes new pods that are slow from those that fail.
type Starts struct {
	watched *Proof
	limit   time.Duration
	now     func() time.Time // by the cluster's clock
	pods    map[types.UID]*start
}

type start struct {
	seen      time.Time // when the pod was first seen, or last made progress
	responded bool
	height    int64
}

// NewStarts returns a Starts that has seen no pod. The proof must watch the same pods.
func (g *Gate) NewStarts(watched *Proof) *Starts {
	return &Starts{watched: watched, limit: startExtensions * g.StartLimit(), now: g.s.Now, pods: map[types.UID]*start{}}
}

// Progress reports whether any of the validators' pods makes progress with its start, or is terminating within its
// grace period. nodes holds the status of the nodes that have responded.
//
// Two more cases count as progress for a limited time: a node that syncs without getting closer to the head, and a
// process that runs without a crash, reports no progress, and has not opened its RPC port yet.
func (s *Starts) Progress(u *workload.Units, nodes map[int]chain.Node, ordinals roster.Ordinals) (progress bool) {
	for _, o := range ordinals {
		pod := u.Each[o].Pod
		if pod == nil || pod.DeletionTimestamp != nil {
			progress = progress || pod != nil && s.now().Before(pod.DeletionTimestamp.Time)
			continue
		}
		if s.pods[pod.UID] == nil {
			s.pods[pod.UID] = &start{seen: time.Now()}
		}
		known := s.pods[pod.UID]
		if s.watched.Advances(roster.Ordinals{o}) {
			progress, known.seen = true, time.Now()
		}
		node, responds := nodes[o]
		starting := !responds && !known.responded &&
			RunsWithoutCrash(pod) && !s.watched.watcherOf(o).ReportsWork(o)
		syncing := responds && node.CatchingUp && node.Height > known.height
		known.responded, known.height = known.responded || responds, max(known.height, node.Height)
		progress = progress || (starting || syncing) && time.Since(known.seen) < s.limit
	}
	return progress && !control.Disabled("slow-start")
}

// Responded reports whether Progress has seen the current process of each node respond.
func (s *Starts) Responded(u *workload.Units, ordinals roster.Ordinals) bool {
	return !slices.ContainsFunc(ordinals, func(o int) bool {
		pod := u.Each[o].Pod
		return pod == nil || s.pods[pod.UID] == nil || !s.pods[pod.UID].responded || !RunsWithoutCrash(pod)
	})
}

// RunsWithoutCrash reports whether an init container or the node's container runs, and none of them has failed.
func RunsWithoutCrash(p *corev1.Pod) bool {
	node := workload.NodeContainer(p).Name
	own := slices.DeleteFunc(slices.Clone(p.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool { return c.Name != node })
	own = append(own, p.Status.InitContainerStatuses...)
	return slices.ContainsFunc(own, func(c corev1.ContainerStatus) bool { return c.State.Running != nil }) &&
		!slices.ContainsFunc(own, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 }) && workload.Trouble(p) == ""
}

// NodesOf returns the status of the validators' nodes that respond. It queries the nodes that the snapshot c does
// not cover. c may be nil.
func (g *Gate) NodesOf(ctx context.Context, c *census.Census, ordinals roster.Ordinals) map[int]chain.Node {
	known := map[int]chain.Node{}
	var unqueried []int
	for _, o := range ordinals {
		var v *census.Validator
		if c != nil {
			v = c.Get(o)
		}
		switch {
		case v != nil && v.Node != nil:
			known[o] = *v.Node
		case v == nil || v.NodeErr == nil && v.Pod != nil:
			unqueried = append(unqueried, o)
		}
	}
	nodes, _ := g.s.Nodes(ctx, unqueried) // a node that does not respond has not started
	for o, n := range nodes {
		known[o] = n
	}
	return known
}
