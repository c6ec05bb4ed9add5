package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A node's entry in the ValidatorNetwork names either its workload or a label selector. Rollcall can restart a node
// only in the first case. A node with a selector is watch-only: Rollcall observes it, but never changes it.

// reasonWatchOnly returns why a node must be described by a selector, and advice on how to fix that. The reason is empty if the node's entry
// can name its workload.
func (a *adoption) reasonWatchOnly(chainNode *node) (reason string, fix remedy.Advice) {
	switch unmanagedPod := a.findUnmanagedReplica(chainNode); {
	case !chainNode.hasPersistentVolume():
		return chainNode.workload() + " has no persistent volume, so a restart would lose the chain data",
			remedy.New("store the node's data directory on a PersistentVolumeClaim, and %s", remedy.RunCommandAgain)
	case chainNode.statefulSet == nil && chainNode.deployment == nil && workload.OwnerOf(chainNode.pod).Kind != roster.OperatorPod:
		return "no controller recreates pod " + chainNode.pod.Name + " under its name", remedy.Text("run the node in a StatefulSet")
	case chainNode.deployment != nil && ptr.Deref(chainNode.deployment.Spec.Replicas, 1) != 1:
		return "Deployment " + chainNode.deployment.Name + " does not have exactly one replica",
			remedy.New("set replicas: 1, and %s", remedy.RunCommandAgain)
	case chainNode.deployment != nil && slices.ContainsFunc(a.managedNodes(), chainNode.sharesWorkloadName):
		return "another cluster also has a Deployment " + chainNode.deployment.Name,
			remedy.Text("give each Deployment a name that is unique across the clusters")
	case unmanagedPod != "":
		return fmt.Sprintf("StatefulSet %s also runs pod %s, which the network does not describe", chainNode.statefulSet.Name, unmanagedPod),
			remedy.Text("adopt every pod of the StatefulSet: select it with --selector, and name a pod without a stake with --follower")
	}
	return "", remedy.None
}

// sharesWorkloadName reports whether other runs in another cluster, in a workload with the same name as the workload of n.
func (n *node) sharesWorkloadName(other *node) bool {
	return other.cluster != n.cluster && other.workload() == n.workload()
}

// findUnmanagedReplica returns the name of a pod of the node's StatefulSet that stays outside the network, or "" if there is none. Rollcall
// must not edit such a StatefulSet, because a change of the pod template would also reach that pod, which may be a validator.
func (a *adoption) findUnmanagedReplica(chainNode *node) string {
	if chainNode.statefulSet == nil {
		return ""
	}
	managedPods := map[string]bool{chainNode.pod.Name: true}
	for _, other := range a.managedNodes() {
		if other.statefulSet == chainNode.statefulSet {
			managedPods[other.pod.Name] = true
		}
	}
	if a.existing != nil {
		layout := roster.LayoutOf(a.existing)
		for _, ordinal := range layout.NamedNodes() {
			if layout.StatefulSetName(ordinal) == chainNode.statefulSet.Name {
				managedPods[layout.PodName(ordinal)] = true
			}
		}
	}
	for _, replica := range workload.NodeStatesOf(roster.Layout{}, chainNode.statefulSet).ExpectedValidators() {
		if pod := roster.PodName(chainNode.statefulSet.Name, replica); !managedPods[pod] {
			return pod
		}
	}
	return ""
}

// withWorkload returns an entry that names the node's workload.
func (n *node) withWorkload(entry v1alpha1.NodeSpec) v1alpha1.NodeSpec {
	entry.Selector = ""
	switch {
	case n.statefulSet != nil:
		entry.StatefulSet, entry.Replica = n.statefulSet.Name, n.replica()
	case n.deployment != nil:
		entry.Deployment = n.deployment.Name
	default:
		entry.Pod = n.pod.Name
	}
	return entry
}

// nodeAt returns the node that a network lists at an ordinal (an index in the network), or nil if that node is not among nodes.
func nodeAt(layout roster.Layout, ordinal int, nodes []*node) *node {
	matches := func(chainNode *node) bool {
		aloneInWorkload := chainNode.statefulSet == nil || layout.HasOwnStatefulSet(ordinal) && workload.Replicas(chainNode.statefulSet) == 1
		sameWorkload := aloneInWorkload && layout.Workload(ordinal).Path() == chainNode.workload()
		samePod := !layout.PodNameVaries(ordinal) && chainNode.pod.Name == layout.PodName(ordinal)
		return sameWorkload || samePod
	}
	if layout.IsWatchOnly(ordinal) {
		selector, err := labels.Parse(layout.NodeSpec(ordinal).Selector) // if it is invalid, listWorkloads returns the error later
		matches = func(chainNode *node) bool { return err == nil && selector.Matches(labels.Set(chainNode.pod.Labels)) }
	}
	for _, chainNode := range nodes {
		if chainNode.inCluster(layout.Cluster(ordinal)) && matches(chainNode) {
			return chainNode
		}
	}
	return nil
}

// replaceSelectors replaces the selector of each watch-only node in the existing network with its workload, where
// that is possible.
func (a *adoption) replaceSelectors(context.Context) error {
	for _, chainNode := range a.managedNodes() {
		layout := a.layout()
		ordinal, _ := layout.Ordinal(chainNode.name)
		if reason, _ := a.reasonWatchOnly(chainNode); !layout.IsWatchOnly(ordinal) || reason != "" {
			continue
		}
		if n, ok := withEntry(a.network, ordinal, chainNode.withWorkload(layout.NodeSpec(ordinal))); ok {
			a.network = n
			a.edits = append(a.edits, fmt.Sprintf("replace the selector of %s with %s, so that Rollcall can restart it", chainNode.name, chainNode.workload()))
		}
	}
	return nil
}

// withEntry returns a copy of a network in which entry replaces a node's entry.
//
// Naming a workload changes the value of {pod} in name templates such as "{pod}-keys". To keep the node's RPC URL and Secret unchanged,
// withEntry writes their current values into the entry. The node's other templated names, such as that of its operator key's Secret,
// are not preserved in this way, so ok is false if one of them would change.
func withEntry(n *v1alpha1.ValidatorNetwork, ordinal int, entry v1alpha1.NodeSpec) (next *v1alpha1.ValidatorNetwork, ok bool) {
	next = n.DeepCopy()
	store := func() {
		spec := next.Spec.Workload
		if roster.IsFollower(ordinal) {
			i := slices.IndexFunc(spec.Followers, func(f v1alpha1.FollowerSpec) bool { return f.Name == entry.Name })
			spec.Followers[i] = followerOf(entry)
		} else {
			i := slices.IndexFunc(spec.Nodes, func(e v1alpha1.NodeSpec) bool { return e.Name == entry.Name })
			spec.Nodes[i] = entry
		}
	}
	store()
	before, after, keysSpec := roster.LayoutOf(n), roster.LayoutOf(next), n.Spec.Keys
	expandsDifferently := func(template string) bool {
		return before.ExpandPlaceholders(template, ordinal) != after.ExpandPlaceholders(template, ordinal)
	}
	if rpc := cmp.Or(entry.RPC, n.Spec.Chain.RPC); expandsDifferently(rpc) {
		entry.RPC = before.ExpandPlaceholders(rpc, ordinal)
	}
	hasKeys := !roster.IsAuxiliary(ordinal)
	usesSecret := entry.PublicKey == "" || entry.Secret != "" || keysSpec.OperatorSecret == ""
	if hasKeys && usesSecret && expandsDifferently(cmp.Or(entry.Secret, keysSpec.Secret)) {
		entry.Secret = before.SecretName(ordinal)
	}
	store()
	otherTemplates := []string{
		entry.ConsensusEntry, keysSpec.ConsensusEntry, keysSpec.PublicEntry, keysSpec.OperatorSecret, keysSpec.OperatorEntry,
	}
	return next, !hasKeys || !slices.ContainsFunc(otherTemplates, expandsDifferently)
}
