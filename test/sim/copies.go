package sim

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file reads the network and the lock from their copies, whether or not a cluster is reachable.

// network returns the ValidatorNetwork: the newest spec with the newest status. The user's cluster wins a
// tie. The caller must not modify the result.
func (w *world) network() *v1alpha1.ValidatorNetwork {
	spec, status := w.cluster, w.cluster
	for _, m := range w.clusters {
		if m == w.cluster {
			continue
		}
		if m.newer(spec, "spec") {
			spec = m
		}
		if m.newer(status, "status") {
			status = m
		}
	}
	if spec == status {
		return w.copyIn(spec)
	}
	n := *w.copyIn(spec)
	n.Status = w.copyIn(status).Status
	return &n
}

// newer reports whether a part of the member's copy has a higher token and revision than another member's.
func (m *member) newer(other *member, part string) bool {
	version := func(m *member) (v [2]int64) {
		if u, ok := m.Get(cluster.Networks, networkName).(*unstructured.Unstructured); ok {
			fields, _ := u.Object[part].(map[string]any)
			v[0], _ = fields["token"].(int64)
			v[1], _ = fields["revision"].(int64)
		}
		return v
	}
	a, b := version(m), version(other)
	return slices.Compare(a[:], b[:]) > 0
}

func (w *world) copyIn(m *member) *v1alpha1.ValidatorNetwork {
	if u, ok := m.Get(cluster.Networks, networkName).(*unstructured.Unstructured); ok && m.decodedFrom != cluster.Object(u) {
		m.decoded, m.decodedFrom = &v1alpha1.ValidatorNetwork{}, u
		w.must(runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, m.decoded))
	}
	return m.decoded
}

// leads reports whether a member's status is newer than every other. A write to a further copy decides nothing.
func (w *world) leads(m *member) bool {
	return !slices.ContainsFunc(w.clusters, func(other *member) bool { return other != m && !m.newer(other, "status") })
}

// storedHolder returns the job that a majority of the locks name; empty if the lock is free.
func (w *world) storedHolder() string {
	votes := map[string]int{}
	for _, m := range w.clusters {
		if lock, ok := m.Get(cluster.Locks, networkName).(*unstructured.Unstructured); ok {
			uid, _, _ := unstructured.NestedString(lock.Object, "spec", "holder", "run", "uid")
			votes[uid]++
			if 2*votes[uid] > len(w.clusters) {
				return uid
			}
		}
	}
	return ""
}

// lockHolder returns the job that holds the lock; empty if there is none or it has ended.
func (w *world) lockHolder() string {
	uid := w.storedHolder()
	if slices.ContainsFunc(w.clusters, func(m *member) bool { return m.Get(cluster.Jobs, uid) != nil }) {
		return uid
	}
	return ""
}

// copiesWithUpgrade counts the copies that have an entry of spec.upgrades.
func (w *world) copiesWithUpgrade(name string) (copies int) {
	for _, m := range w.clusters {
		if n := w.copyIn(m); n != nil && slices.ContainsFunc(n.Spec.Upgrades, func(e v1alpha1.UpgradeSpec) bool { return e.Name == name }) {
			copies++
		}
	}
	return copies
}

// lostUpgrade reports whether a partition has kept the entry for the chain's upgrade from reaching a
// majority, whose spec has replaced it since. Such an edit was never accepted.
func (w *world) lostUpgrade() bool {
	name := w.chain.Upgraded().Name
	return w.partitioned && w.chain.Height() == w.chain.Upgraded().Height && !w.replicated[name] && w.copiesWithUpgrade(name) == 0
}
