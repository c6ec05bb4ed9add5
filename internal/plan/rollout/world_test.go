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

func (w world) facts() *Planner {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Status.ProvenRevisions = "validator", map[string]string{}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}
	if !w.each {
		u.SharedStatefulSet = &appsv1.StatefulSet{}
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
		n.Status.ProvenRevisions[u.Layout.Name(o)] = w.name(o, cmp.Or(w.proven, "---")[o])
		u.ByOrdinal[o], change.Revisions = w.unit(o), append(change.Revisions, w.name(o, 't'))
	}
	if w.change != "" {
		n.Status.Rollouts = []v1alpha1.Rollout{change}
	}
	return NewPlanner(n, u)
}

func (w world) unit(node int) workload.NodeState {
	u := workload.NodeState{ExpectsPod: true, TemplateImage: "v1", PodRevision: w.name(node, w.pods[node]), TemplateRevision: w.name(node, 't'), CurrentRevision: w.name(node, 'a'), IsRolloutPaused: w.strategy != rolling}
	u.NextPodRevision = u.TemplateRevision
	switch cmp.Or(w.strategy, partition) {
	case partition:
		u.NextPodRevision = u.CurrentRevision
	case onDelete:
		u.CurrentRevision = ""
	case restarts:
		u.OnDeleteReason = workload.OnDeleteForRestart
	case pinned:
		u.OnDeleteReason = workload.OnDeleteForPin
	}
	if u.PodRevision != "" {
		u.Pod, u.IsOutdated = runningPod, u.PodRevision != u.TemplateRevision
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
func applied(f *Planner, plans []workload.Update) *Planner {
	u := &workload.NodeStates{Layout: f.states.Layout, SharedStatefulSet: f.states.SharedStatefulSet, ByOrdinal: maps.Clone(f.states.ByOrdinal)}
	for o, unit := range f.states.ByOrdinal {
		i := slices.IndexFunc(plans, func(p workload.Update) bool { return u.InSameStatefulSet(o, p.Ordinal) })
		if i < 0 {
			continue
		}
		p := plans[i]
		unit.TemplateRevision = cmp.Or(p.BaseRevision, unit.TemplateRevision)
		if p.Image != "" {
			unit.TemplateRevision, unit.TemplateImage = unit.TemplateRevision+"+"+p.Image, p.Image
		}
		if p.Strategy == workload.PinTemplate && unit.CurrentRevision != "" {
			unit.OnDeleteReason = workload.OnDeleteForPin
		} else if p.Strategy == workload.PauseRollout && unit.IsOnDeleteObsolete() {
			unit.OnDeleteReason = ""
		}
		unit.IsRolloutPaused, unit.NextPodRevision, unit.IsOutdated = true, unit.CurrentRevision, unit.PodRevision != unit.TemplateRevision
		if unit.CurrentRevision == "" || unit.OnDeleteReason != "" {
			unit.NextPodRevision = unit.TemplateRevision
		}
		u.ByOrdinal[o] = unit
	}
	return NewPlanner(f.vnet, u)
}
