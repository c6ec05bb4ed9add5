package drift

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// The kinds of drift in a network that spans several Kubernetes clusters.
const (
	// ClusterUnknown means that a validator's cluster cannot be read.
	ClusterUnknown diag.Reason = v1alpha1.ReasonClusterUnknown
	// ClusterChanged means that the spec assigns a validator to another cluster than the cluster in which it runs.
	ClusterChanged diag.Reason = v1alpha1.ReasonClusterChanged
)

// reportClusters reports the nodes whose cluster cannot be read, or differs from the spec.
func (f *finder) reportClusters() {
	if !f.layout.IsMultiCluster() {
		return
	}
	for _, ordinal := range f.observed.NodeStates.UnreadableNodes() {
		state := f.observed.NodeStates.ByOrdinal[ordinal]
		action := remedy.New("not repaired: do not start its key elsewhere; restore the cluster, or if it is lost, run %s",
			remedy.Replace(f.layout.Name(f.layout.ValidatorOf(ordinal))))
		if !fault.HasCode(state.ClusterErr, fault.Transient) {
			action = remedy.New("not repaired: renew the credentials and permissions with %s", remedy.AddCluster(state.Cluster))
		}
		f.add(ClusterUnknown, f.layout.Name(ordinal), "may still be signing in cluster "+state.Cluster+", which cannot be read", action)
	}
	for _, ordinal := range f.desired {
		actual, specified, name := f.layout.Cluster(ordinal), f.layout.SpecifiedCluster(ordinal), f.layout.Name(ordinal)
		if actual != specified && specified != "" && network.TransitionOf(f.vnet, ordinal) == nil {
			f.add(ClusterChanged, name, fmt.Sprintf("runs in cluster %s, but the spec specifies %s", actual, specified),
				remedy.New("not repaired: revert the edit, or run %s", remedy.Handover(name).WithParameter(operation.ParamTo, specified)))
		}
	}
}

// isUnreadable reports whether a chain node should have a pod, but its cluster cannot be read.
func (f *finder) isUnreadable(ordinal int) bool {
	return f.observed != nil && f.observed.NodeStates.ByOrdinal[ordinal].ClusterErr != nil && f.observed.NodeStates.ByOrdinal[ordinal].ExpectsPod
}

// clusterWaitReason returns why no operation can start until a cluster responds; empty if all needed clusters respond.
func (f *finder) clusterWaitReason() string {
	if f.observed == nil {
		return ""
	}
	needed := f.observed.NodeStates.UnreadableNodes().Union(f.desired)
	i := slices.IndexFunc(needed, func(ordinal int) bool {
		return f.observed.NodeStates.ByOrdinal[ordinal].ClusterErr != nil && !f.layout.IsRetired(f.layout.ValidatorOf(ordinal))
	})
	if i < 0 {
		return ""
	}
	return f.observed.NodeStates.ByOrdinal[needed[i]].NoPodReason
}
