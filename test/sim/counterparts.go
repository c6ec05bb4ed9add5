package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file models a validator's counterparts: workloads with its names in other clusters than its own.

// nodeIn returns the node that a pod name stands for in a cluster: a validator, or its counterpart.
func (w *world) nodeIn(m *member, pod string) *validator {
	v := w.owner(pod)
	if v.cluster == m {
		return v
	}
	if i := slices.IndexFunc(w.counterparts, func(c *validator) bool { return c.pod == pod && c.cluster == m }); i >= 0 {
		return w.counterparts[i]
	}
	c := &validator{index: v.index, name: v.name, pod: pod, operator: v.operator, cluster: m}
	w.counterparts = append(w.counterparts, c)
	return c
}

func (w *world) isCounterpart(v *validator) bool { return w.validators[v.index] != v }

// installCounterpart gives a validator a StatefulSet and a Secret in another cluster. It returns
// nil if the user cannot install them there, or has done so before.
func (w *world) installCounterpart(v *validator, m *member, replicas int32, entry string, key []byte) *validator {
	if !w.Each || !w.reaches(m, m) || m.StatefulSet(w.setName(v.index)) != nil {
		return nil
	}
	c := w.nodeIn(m, v.pod)
	w.replaceSecret(c, entry, key)
	w.installNode(c, replicas)
	return c
}

// reassign edits a validator's cluster in the spec, as if that moved it.
func (w *world) reassign(a history.Action, v *validator) {
	if c := w.installCounterpart(v, w.clusters[a.Other], 0, privateEntry, consensusKeys()[v.index].private); c != nil {
		w.specify(v, c.cluster)
	}
}

// specify applies the manifest of the network with another cluster for a validator.
func (w *world) specify(v *validator, m *member) {
	v.specified = m
	w.must(w.cluster.Apply(cluster.Networks, w.networkManifest(w.names), gitOps))
}

// checkSoleHolder checks the start of a container with a private key. It does not rely on the guard of
// rollcall-node, which cannot see a node behind a partition. A pod in a cluster that is powered off will start again.
func (w *world) checkSoleHolder(v *validator, key string) {
	for _, other := range slices.Concat(w.counterparts, w.validators[v.index:v.index+1]) {
		c, p := other.container, other.cluster.Pod(other.pod)
		if other != v && c != nil && c.key == key && p != nil && p.UID == c.pod.UID {
			w.violate(OneSigner, "%s starts%s with a key that its pod%s still holds", v.name, v.cluster.suffix(), other.cluster.suffix())
		}
	}
}

// withdrawCopies undoes reassign, and takes a restored key from the source of a move, as the refusal of a copied key advises.
func (w *world) withdrawCopies() {
	for _, c := range w.counterparts {
		if v := w.validators[c.index]; !c.movable {
			c.cluster.Remove(cluster.Secrets, secretName(c.index))
			w.specify(v, v.cluster)
		} else if key, private := keyIn(c.cluster.Secret(secretName(c.index))); private && key.address == w.chain.Validator(v.operator).Key {
			w.replaceSecret(c, publicEntry, key.public)
		}
	}
}

// supplyOperatorKey stores the operator key of a validator in an unreachable cluster where a run can read it.
func (w *world) supplyOperatorKey(v *validator) {
	if name := secretName(v.index); !w.reaches(w.cluster, v.cluster) && w.cluster.Secret(name) == nil {
		w.cluster.Put(cluster.Secrets, w.secret(v.index, operatorEntry, operatorKey(v.index)))
	}
}
