//go:build e2e

package e2e

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/test/history"
)

// pauseNode is a fault that history.Generate does not have.
const pauseNode history.Kind = "freeze the Kubernetes node of NAME for N s"

// soakNodeFaults are the actions that hit a whole node, on a cluster with workers.
var soakNodeFaults = map[history.Kind]nodeFault{history.Isolate: nodeCut, history.LoseNode: nodeKilled, pauseNode: nodeFrozen}

// withNodeFault adds a node fault during the first command of a history, because few histories
// have one. Consecutive seeds take turns with the kinds.
func withNodeFault(h history.History) history.History {
	r := rand.New(rand.NewPCG(h.Seed, 1))
	kinds := []history.Kind{history.Isolate, history.LoseNode, pauseNode}
	// The node returns before Kubernetes notices, before it evicts the pods, or after that.
	seconds := []int{10, 30, 55, 70}
	fault := history.Action{
		Kind: kinds[h.Seed%uint64(len(kinds))], Validator: r.IntN(history.InitialValidators),
		N: seconds[r.IntN(len(seconds))], During: 1 + r.IntN(10),
	}
	first := slices.IndexFunc(h.Actions, func(a history.Action) bool { return a.Kind.IsCommand() })
	h.Actions = slices.Insert(slices.Clone(h.Actions), first+1, fault)
	return h
}

// loadUpgradeImage loads the image in advance, because a failed node cannot import it.
func (s *soak) loadUpgradeImage(t *testing.T, actions []history.Action) {
	t.Helper()
	if slices.ContainsFunc(actions, func(a history.Action) bool {
		return a.Kind == history.Upgrade || a.Kind == history.DeclareUpgrade || a.Kind == history.StageUpgrade
	}) {
		s.nextUpgrade(t)
	}
}

// failNodeOf makes the node of a validator fail for some time, with all other pods on that node.
func (s *soak) failNodeOf(t *testing.T, a history.Action) {
	t.Helper()
	pod := s.findPod(t, a.Validator)
	if pod == nil || !reachable(pod) {
		t.Logf("height %d: %s has no pod on a running node", s.audit.height, validator(a.Validator))
		return
	}
	node := pod.Spec.NodeName
	s.hitPodsOn(t, node)
	s.failNodes(t, soakNodeFaults[a.Kind], node)
	// A timer, because a command that waits for the node can block the next poll.
	var err error
	restored := make(chan struct{})
	timer := time.AfterFunc(time.Duration(a.N)*time.Second, func() {
		defer close(restored)
		err = reviveNodes(t, node)
	})
	t.Cleanup(func() {
		if !timer.Stop() {
			<-restored
		}
	})
	s.tasks = append(s.tasks, func() bool {
		s.disturbedAt = time.Now()
		s.hitPodsOn(t, node) // the scheduler uses the node until Kubernetes notices its fault
		select {
		case <-restored:
			require.NoError(t, err)
			return !nodeIsLost(s.kubeNode(t, node))
		default:
			return false
		}
	})
}

func (s *soak) hitPodsOn(t *testing.T, node string) {
	t.Helper()
	for _, p := range s.listPods(t, validatorSelector) {
		for ordinal := range soakCandidates {
			if p.Spec.NodeName == node && p.Name == s.podName(ordinal) {
				s.hit(ordinal, nil)
			}
		}
	}
}

// evictedFromLostNode reports whether Kubernetes deletes a pod because its node is lost.
func evictedFromLostNode(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.DisruptionTarget && c.Status == corev1.ConditionTrue && c.Reason == "DeletionByTaintManager"
	})
}
