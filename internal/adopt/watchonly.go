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

// whyWatchOnly returns why a node must be described by a selector, and how to fix that. why is empty if the node's
// entry can name its workload.
func (a *adoption) whyWatchOnly(v *node) (why string, fix remedy.Advice) {
	switch missing := a.undescribedReplica(v); {
	case !v.persistent():
		return v.workload() + " has no persistent volume, so a restart would lose the chain data",
			remedy.New("store the node's data directory on a PersistentVolumeClaim, and %s", remedy.CommandAgain)
	case v.set == nil && v.deployment == nil && workload.OwnerOf(v.pod).Kind != roster.OperatorPod:
		return "no controller recreates pod " + v.pod.Name + " under its name", remedy.Text("run the node in a StatefulSet")
	case v.deployment != nil && ptr.Deref(v.deployment.Spec.Replicas, 1) != 1:
		return "Deployment " + v.deployment.Name + " does not have exactly one replica",
			remedy.New("set replicas: 1, and %s", remedy.CommandAgain)
	case a.outdatedReason != "" && !v.ownsSet():
		return a.outdatedReason, upgradeRollcall()
	case v.deployment != nil && slices.ContainsFunc(a.managedNodes(), v.sharesWorkloadName):
		return "another cluster also has a Deployment " + v.deployment.Name,
			remedy.Text("give each Deployment a name that is unique across the clusters")
	case missing != "":
		return fmt.Sprintf("StatefulSet %s also runs pod %s, which the network does not describe", v.set.Name, missing),
			remedy.Text("adopt every pod of the StatefulSet: select it with --selector, and name a pod without a stake with --follower")
	}
	return "", remedy.None
}

// sharesWorkloadName reports whether w runs in another cluster, in a workload with the same name as v's.
func (v *node) sharesWorkloadName(w *node) bool {
	return w.cluster != v.cluster && w.workload() == v.workload()
}

// undescribedReplica returns a pod of the node's StatefulSet that stays outside the network; empty if there
// is none. A change of the pod template would reach that pod, which may be a validator.
func (a *adoption) undescribedReplica(v *node) string {
	if v.set == nil {
		return ""
	}
	described := map[string]bool{v.pod.Name: true}
	for _, w := range a.managedNodes() {
		if w.set == v.set {
			described[w.pod.Name] = true
		}
	}
	if a.existing != nil {
		order := roster.OrderOf(a.existing)
		for _, o := range order.Separate() {
			if order.StatefulSet(o) == v.set.Name {
				described[order.Pod(o)] = true
			}
		}
	}
	for _, replica := range workload.UnitsOf(roster.Order{}, v.set).Asked() {
		if pod := roster.PodName(v.set.Name, replica); !described[pod] {
			return pod
		}
	}
	return ""
}

// withWorkload returns an entry that names the node's workload.
func (v *node) withWorkload(entry v1alpha1.NodeSpec) v1alpha1.NodeSpec {
	entry.Selector = ""
	switch {
	case v.set != nil:
		entry.StatefulSet, entry.Replica = v.set.Name, v.replica()
	case v.deployment != nil:
		entry.Deployment = v.deployment.Name
	default:
		entry.Pod = v.pod.Name
	}
	return entry
}

// nodeAt returns the node that a network describes at an ordinal, or nil if it is not among nodes.
func nodeAt(order roster.Order, ordinal int, nodes []*node) *node {
	matches := func(v *node) bool {
		alone := v.set == nil || order.OwnsSet(ordinal) && workload.Replicas(v.set) == 1
		sameWorkload := alone && order.Workload(ordinal).Path() == v.workload()
		samePod := !order.PodNameVaries(ordinal) && v.pod.Name == order.Pod(ordinal)
		return sameWorkload || samePod
	}
	if order.WatchOnly(ordinal) {
		selector, err := labels.Parse(order.Node(ordinal).Selector) // listUnits reports an error
		matches = func(v *node) bool { return err == nil && selector.Matches(labels.Set(v.pod.Labels)) }
	}
	for _, v := range nodes {
		if v.inCluster(order.Cluster(ordinal)) && matches(v) {
			return v
		}
	}
	return nil
}

// replaceSelectors replaces the selector of each watch-only node in the existing network with its workload, where
// that is possible.
func (a *adoption) replaceSelectors(context.Context) error {
	for _, v := range a.managedNodes() {
		order := a.order()
		ordinal, _ := order.Ordinal(v.name)
		if why, _ := a.whyWatchOnly(v); a.outdatedReason != "" || !order.WatchOnly(ordinal) || why != "" {
			continue
		}
		if n, ok := withEntry(a.network, ordinal, v.withWorkload(order.Node(ordinal))); ok {
			a.network = n
			a.edits = append(a.edits, fmt.Sprintf("replace the selector of %s with %s, so that Rollcall can restart it", v.name, v.workload()))
		}
	}
	return nil
}

// withEntry returns a copy of a network in which entry replaces a node's entry. A new workload changes the value of
// {pod} in name templates, so the node's current RPC URL and Secret are written into the entry. ok is false if
// another Secret or Secret entry of the node would change its name.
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
	changes := func(template string) bool { return before.Expand(template, ordinal) != after.Expand(template, ordinal) }
	if rpc := cmp.Or(entry.RPC, n.Spec.Chain.RPC); changes(rpc) {
		entry.RPC = before.Expand(rpc, ordinal)
	}
	hasKeys := !roster.IsFurther(ordinal)
	usesSecret := entry.PublicKey == "" || entry.Secret != "" || keysSpec.OperatorSecret == ""
	if hasKeys && usesSecret && changes(cmp.Or(entry.Secret, keysSpec.Secret)) {
		entry.Secret = before.Secret(ordinal)
	}
	store()
	otherTemplates := []string{
		entry.ConsensusEntry, keysSpec.ConsensusEntry, keysSpec.PublicEntry, keysSpec.OperatorSecret, keysSpec.OperatorEntry,
	}
	return next, !hasKeys || !slices.ContainsFunc(otherTemplates, changes)
}
