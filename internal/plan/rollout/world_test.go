package rollout

import (
	"cmp"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// strategy is an update strategy of the model.
type strategy string

const (
	rolling   strategy = "RollingUpdate"
	partition strategy = "a partition"
	onDelete  strategy = "the owner's OnDelete"
	restarts  strategy = "OnDelete for a restart"
	pinned    strategy = "a pin"
)

// world is a model of three nodes. Their StatefulSets have the current revision a, and the template t.
type world struct {
	pods, proven string // a revision for each node; - for none
	each         bool   // one StatefulSet for each node
	strategy     strategy
	change       v1alpha1.RolloutState // of t; empty for no record
	irreversible bool
	superseded   bool // revision a
	crashes      bool // the last node
	powers       []int64
}

// name returns the name of a revision in a node's StatefulSet.
func (w world) name(node int, revision byte) string {
	switch {
	case revision == '-':
		return ""
	case w.each:
		return string([]byte{revision, "012"[node]})
	}
	return string(revision)
}

func (w world) facts() *Facts {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Status.ProvenRevisions = "validator", map[string]string{}
	u := &workload.Units{Order: roster.OrderOf(n), Each: map[int]workload.Unit{}}
	if !w.each {
		u.Set = &appsv1.StatefulSet{}
	}
	change := v1alpha1.Rollout{State: w.change, Irreversible: w.irreversible}
	for o := range 3 {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), Power: 1})
		if w.powers != nil {
			n.Status.Roster[o].Power = w.powers[o]
		}
		if w.superseded {
			n.Status.SupersededRevisions = append(n.Status.SupersededRevisions, w.name(o, 'a'))
		}
		n.Status.ProvenRevisions[u.Order.Name(o)] = w.name(o, cmp.Or(w.proven, "---")[o])
		u.Each[o], change.Revisions = w.unit(o), append(change.Revisions, w.name(o, 't'))
	}
	if w.change != "" {
		n.Status.Rollouts = []v1alpha1.Rollout{change}
	}
	return Of(n, u)
}

func (w world) unit(node int) workload.Unit {
	u := workload.Unit{Asked: true, Image: "v1", Revision: w.name(node, w.pods[node]), Template: w.name(node, 't'), Current: w.name(node, 'a'), Paused: w.strategy != rolling}
	u.Next = u.Template
	switch cmp.Or(w.strategy, partition) {
	case partition:
		u.Next = u.Current
	case onDelete:
		u.Current = ""
	case restarts:
		u.Override = workload.OverrideRestart
	case pinned:
		u.Override = workload.OverridePinned
	}
	if u.Revision != "" {
		u.Pod, u.Old = runningPod, u.Revision != u.Template
		if w.crashes && node == 2 {
			u.Pod = crashingPod
		}
	}
	return u
}

var (
	runningPod  = podIn(corev1.ContainerState{Running: &corev1.ContainerStateRunning{}})
	crashingPod = podIn(corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}})
)

func podIn(state corev1.ContainerState) *corev1.Pod {
	return &corev1.Pod{
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "v1"}}},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "node", State: state}}},
	}
}

// applied models workload.Apply and the StatefulSet controller. A revision with an image is named BASE+IMAGE.
func applied(f *Facts, plans []workload.SetPlan) *Facts {
	u := &workload.Units{Order: f.u.Order, Set: f.u.Set, Each: maps.Clone(f.u.Each)}
	for o, unit := range f.u.Each {
		i := slices.IndexFunc(plans, func(p workload.SetPlan) bool { return u.SameSet(o, p.Node) })
		if i < 0 {
			continue
		}
		p := plans[i]
		unit.Template = cmp.Or(p.Base, unit.Template)
		if p.Image != "" {
			unit.Template, unit.Image = unit.Template+"+"+p.Image, p.Image
		}
		if p.Strategy == workload.Pin && unit.Current != "" {
			unit.Override = workload.OverridePinned
		} else if p.Strategy == workload.Pause && unit.OverrideEnded() {
			unit.Override = ""
		}
		unit.Paused, unit.Next, unit.Old = true, unit.Current, unit.Revision != unit.Template
		if unit.Current == "" || unit.Override != "" {
			unit.Next = unit.Template
		}
		u.Each[o] = unit
	}
	return Of(f.n, u)
}
