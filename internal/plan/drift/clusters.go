package drift

import (
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// The kinds of drift in a multi-cluster network.
const (
	// ClusterUnknown means that a validator's cluster cannot be read.
	ClusterUnknown Kind = v1alpha1.ReasonClusterUnknown
	// ClusterChanged means that the spec assigns a validator to another cluster than the one in which it runs.
	ClusterChanged Kind = v1alpha1.ReasonClusterChanged
)

// clusters reports the nodes whose cluster cannot be read, or differs from the spec.
func (f *finder) clusters() {
	if !f.order.Spread() {
		return
	}
	for _, o := range f.c.Units.Unknown() {
		unit := f.c.Units.Each[o]
		answer := remedy.New("not repaired: do not start its key elsewhere; restore the cluster, or if it is lost, run %s",
			remedy.Replace(f.order.Name(f.order.ValidatorOf(o))))
		if !fault.Is(unit.Unknown, fault.Transient) {
			answer = remedy.New("not repaired: renew the credentials and permissions with %s", remedy.AddCluster(unit.Cluster))
		}
		f.add(ClusterUnknown, f.order.Name(o), "may still be signing in cluster "+unit.Cluster+", which cannot be read", answer)
	}
	for _, o := range f.wanted {
		runs, specified, name := f.order.Cluster(o), f.order.SpecifiedCluster(o), f.order.Name(o)
		if runs != specified && specified != "" && network.Transition(f.n, o) == nil {
			f.add(ClusterChanged, name, fmt.Sprintf("runs in cluster %s, but the spec specifies %s", runs, specified),
				remedy.New("not repaired: revert the edit, or run %s", remedy.Handover(name).With(operation.ParamTo, specified)))
		}
	}
}

// unknown reports whether a node is needed, and its cluster cannot be read.
func (f *finder) unknown(ordinal int) bool {
	return f.c != nil && f.c.Units.Each[ordinal].Unknown != nil && f.c.Units.Each[ordinal].Asked
}

// awaitedCluster returns why no operation can start until a cluster responds; empty if one can.
func (f *finder) awaitedCluster() string {
	if f.c == nil {
		return ""
	}
	needed := f.c.Units.Unknown().And(f.wanted)
	i := slices.IndexFunc(needed, func(o int) bool {
		return f.c.Units.Each[o].Unknown != nil && !f.order.IsRetired(f.order.ValidatorOf(o))
	})
	if i < 0 {
		return ""
	}
	return f.c.Units.Each[needed[i]].Lacks
}
