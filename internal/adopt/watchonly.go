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
func (a *adoption) whyWatchOnly(chainNode *node) (reason string, fix remedy.Advice) {
	switch unmanagedPod := a.undescribedReplica(chainNode); {
	case !chainNode.persistent():
		return chainNode.workload() + " has no persistent volume, so a restart would lose the chain data",
			remedy.New("store the node's data directory on a PersistentVolumeClaim, and %s", remedy.CommandAgain)
	case chainNode.set == nil && chainNode.deployment == nil && workload.OwnerOf(chainNode.pod).Kind != roster.OperatorPod:
		return "no controller recreates pod " + chainNode.pod.Name + " under its name", remedy.Text("run the node in a StatefulSet")
	case chainNode.deployment != nil && ptr.Deref(chainNode.deployment.Spec.Replicas, 1) != 1:
		return "Deployment " + chainNode.deployment.Name + " does not have exactly one replica",
			remedy.New("set replicas: 1, and %s", remedy.CommandAgain)
	case a.outdatedReason != "" && !chainNode.ownsSet():
		return a.outdatedReason, upgradeRollcall()
	case chainNode.deployment != nil && slices.ContainsFunc(a.managedNodes(), chainNode.sharesWorkloadName):
		return "another cluster also has a Deployment " + chainNode.deployment.Name,
			remedy.Text("give each Deployment a name that is unique across the clusters")
	case unmanagedPod != "":
		return fmt.Sprintf("StatefulSet %s also runs pod %s, which the network does not describe", chainNode.set.Name, unmanagedPod),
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
func (a *adoption) undescribedReplica(chainNode *node) string {
	if chainNode.set == nil {
		return ""
	}
	managedPods := map[string]bool{chainNode.pod.Name: true}
	for _, other := range a.managedNodes() {
		if other.set == chainNode.set {
			managedPods[other.pod.Name] = true
		}
	}
	if a.existing != nil {
		order := roster.OrderOf(a.existing)
		for _, ordinal := range order.Separate() {
			if order.StatefulSet(ordinal) == chainNode.set.Name {
				managedPods[order.Pod(ordinal)] = true
			}
		}
	}
	for _, replica := range workload.UnitsOf(roster.Order{}, chainNode.set).Asked() {
		if pod := roster.PodName(chainNode.set.Name, replica); !managedPods[pod] {
			return pod
		}
	}
	return ""
}

// withWorkload returns an entry that names the node's workload.
func (n *node) withWorkload(entry v1alpha1.NodeSpec) v1alpha1.NodeSpec {
	entry.Selector = ""
	switch {
	case n.set != nil:
		entry.StatefulSet, entry.Replica = n.set.Name, n.replica()
	case n.deployment != nil:
		entry.Deployment = n.deployment.Name
	default:
		entry.Pod = n.pod.Name
	}
	return entry
}

// nodeAt returns the node that a network lists at an ordinal (an index in the network), or nil if that node is not among nodes.
func nodeAt(order roster.Order, ordinal int, nodes []*node) *node {
	matches := func(chainNode *node) bool {
		aloneInWorkload := chainNode.set == nil || order.OwnsSet(ordinal) && workload.Replicas(chainNode.set) == 1
		sameWorkload := aloneInWorkload && order.Workload(ordinal).Path() == chainNode.workload()
		samePod := !order.PodNameVaries(ordinal) && chainNode.pod.Name == order.Pod(ordinal)
		return sameWorkload || samePod
	}
	if order.WatchOnly(ordinal) {
		selector, err := labels.Parse(order.Node(ordinal).Selector) // listWorkloads reports an invalid selector
		matches = func(chainNode *node) bool { return err == nil && selector.Matches(labels.Set(chainNode.pod.Labels)) }
	}
	for _, chainNode := range nodes {
		if chainNode.inCluster(order.Cluster(ordinal)) && matches(chainNode) {
			return chainNode
		}
	}
	return nil
}

// replaceSelectors replaces the selector of each watch-only node in the existing network with its workload, where
// that is possible.
func (a *adoption) replaceSelectors(context.Context) error {
	for _, chainNode := range a.managedNodes() {
		order := a.order()
		ordinal, _ := order.Ordinal(chainNode.name)
		if reason, _ := a.whyWatchOnly(chainNode); a.outdatedReason != "" || !order.WatchOnly(ordinal) || reason != "" {
			continue
		}
		if n, ok := withEntry(a.network, ordinal, chainNode.withWorkload(order.Node(ordinal))); ok {
			a.network = n
			a.edits = append(a.edits, fmt.Sprintf("replace the selector of %s with %s, so that Rollcall can restart it", chainNode.name, chainNode.workload()))
		}
	}
	return nil
}

// withEntry returns a copy of a network in which entry replaces a node's entry.
//
// Naming a workload changes the value of {pod} in name templates such as "{pod}-keys". To keep the node's RPC URL and Secret unchanged,
// withEntry writes their current values into the entry. ok is false if another Secret or Secret entry of the node would get a different name.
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
	before, after, keysSpec := roster.OrderOf(n), roster.OrderOf(next), n.Spec.Keys
	expandsDifferently := func(template string) bool { return before.Expand(template, ordinal) != after.Expand(template, ordinal) }
	if rpc := cmp.Or(entry.RPC, n.Spec.Chain.RPC); expandsDifferently(rpc) {
		entry.RPC = before.Expand(rpc, ordinal)
	}
	hasKeys := !roster.IsFurther(ordinal)
	usesSecret := entry.PublicKey == "" || entry.Secret != "" || keysSpec.OperatorSecret == ""
	if hasKeys && usesSecret && expandsDifferently(cmp.Or(entry.Secret, keysSpec.Secret)) {
		entry.Secret = before.Secret(ordinal)
	}
	store()
	otherTemplates := []string{
		entry.ConsensusEntry, keysSpec.ConsensusEntry, keysSpec.PublicEntry, keysSpec.OperatorSecret, keysSpec.OperatorEntry,
	}
	return next, !hasKeys || !slices.ContainsFunc(otherTemplates, expandsDifferently)
}
