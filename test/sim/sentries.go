package sim

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file gives the first validator a remote signer with three nodes. Each further node is a
// validator of the model, with the first validator's operator and Secret.

const sentries = 2

// isSentry reports whether an index of world.validators is a further node's.
func (w *world) isSentry(i int) bool { return w.Sentries != "" && i >= history.FirstSentry }

// principal returns the index of the validator for which a node signs.
func (w *world) principal(i int) int {
	if w.isSentry(i) {
		return 0
	}
	return i
}

// nodesOf returns all nodes that sign for a node's validator.
func (w *world) nodesOf(v *validator) []*validator {
	if w.Sentries == "" || w.principal(v.index) != 0 {
		return []*validator{v}
	}
	return slices.Concat(w.validators[:1], w.validators[history.FirstSentry:])
}

// sentryPlace returns the StatefulSet and the ordinal of the pod of a further node or a follower.
func (w *world) sentryPlace(i int) (set string, replica int) {
	if w.isFollower(i) {
		return w.followerPlace(i)
	}
	i -= history.FirstSentry
	switch w.Sentries {
	case history.SentriesAsReplicas:
		return w.setName(0), i + 1
	case history.SentriesApart:
		return fmt.Sprint("sentry", i), 0
	default:
		return "sentry", i
	}
}

// addSentries moves the first validator's key to its signer, and adds the further nodes.
func (w *world) addSentries() {
	if w.Sentries == "" {
		return
	}
	first, key := w.validators[0], consensusKeys()[0]
	first.signerKey, first.diskKey = key.address, ""
	w.cluster.Remove(cluster.Secrets, secretName(0))
	w.cluster.Put(cluster.Secrets, w.secret(0, publicEntry, key.public))
	for i := history.FirstSentry; i < history.FirstSentry+sentries; i++ {
		w.validators = append(w.validators, &validator{
			index: i, cluster: first.cluster, name: fmt.Sprint("sentry-", i), pod: roster.PodName(w.sentryPlace(i)), operator: first.operator, disk: first.disk, signerKey: key.address,
		})
	}
}

// sentrySets returns one further node for each StatefulSet that runs no validator's first node.
func (w *world) sentrySets() (indexes []int) {
	for _, v := range w.validators[w.maxValidators():] {
		if _, replica := w.sentryPlace(v.index); replica == 0 {
			indexes = append(indexes, v.index)
		}
	}
	return indexes
}

// sentryReplicas returns the replicas of a StatefulSet with further nodes; nil for any other.
func (w *world) sentryReplicas(name string) (replicas *int32) {
	for _, v := range w.validators[w.maxValidators():] {
		if set, replica := w.sentryPlace(v.index); set == name {
			replicas = new(int32(replica + 1))
		}
	}
	return replicas
}

// describeSentries adds the further nodes to the manifest of the ValidatorNetwork.
func (w *world) describeSentries(n *unstructured.Unstructured) {
	if w.Sentries == "" {
		return
	}
	var nodes []any
	for _, v := range w.validators[history.FirstSentry:] {
		set, replica := w.sentryPlace(v.index)
		nodes = append(nodes, map[string]any{"name": v.name, "statefulSet": set, "replica": int64(replica), "signsFor": validatorName(0)})
	}
	unstructured.RemoveNestedField(n.Object, "spec", "workload", "template")
	w.must(unstructured.SetNestedSlice(n.Object, nodes, "spec", "workload", "nodes"))
}

// checkLastNode checks that a roll which has a failed node to restart does not stop the last running node first.
func (w *world) checkLastNode(v *validator) {
	others := slices.DeleteFunc(w.nodesOf(v), func(node *validator) bool { return node == v })
	if w.writer == nil || w.writer.action.Kind != history.Roll || w.writer.inherited || len(others) == 0 || !v.container.running() {
		return
	}
	served := slices.ContainsFunc(others, func(node *validator) bool {
		return node.container.running() || slices.Contains(w.writer.restarted, node)
	})
	if !served && !slices.ContainsFunc(others, func(node *validator) bool { return w.faultSince(node, w.writer.began) }) {
		w.violate(NoJail, "%s stops %s, the last running node of its validator, before the failed nodes", w.writer.name, v.name)
	}
}

// sharesSet reports whether a node's StatefulSet also runs other nodes.
func (w *world) sharesSet(v *validator) bool {
	if replicas := w.sentryReplicas(w.setName(v.index)); replicas != nil {
		return *replicas > 1
	}
	return !w.Each
}
