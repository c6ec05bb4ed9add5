package adopt

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	releaseAnnotation = "meta.helm.sh/release-name"
	instanceLabel     = "app.kubernetes.io/instance"
)

// identifyWorkloads finds each node's workload, gives each node the first of its possibleNames that is unique, and
// sorts the nodes by name.
func (a *adoption) identifyWorkloads() {
	// uses lists the pods that could have each name. checkNamesAcrossClusters handles pod names that repeat.
	uses := map[string][]string{}
	for _, v := range a.nodes {
		a.inventoryOf(v.cluster).findOwner(v)
		for _, name := range v.possibleNames() {
			if !slices.Contains(uses[name], v.pod.Name) {
				uses[name] = append(uses[name], v.pod.Name)
			}
		}
	}
	for _, v := range a.nodes {
		names := v.possibleNames()
		v.name = names[len(names)-1]
		if i := slices.IndexFunc(names, func(name string) bool { return len(uses[name]) == 1 }); i >= 0 {
			v.name = names[i]
		}
	}
	a.sortNodes()
}

// sortNodes sorts the nodes by name. Trailing digits are compared as numbers, so that node-2 precedes node-10.
func (a *adoption) sortNodes() {
	stem := func(v *node) string { return strings.TrimRight(v.name, "0123456789") }
	slices.SortFunc(a.nodes, func(v, w *node) int {
		return cmp.Or(
			cmp.Compare(stem(v), stem(w)),
			cmp.Compare(len(v.name), len(w.name)),
			cmp.Compare(v.name, w.name),
			cmp.Compare(v.cluster, w.cluster),
		)
	})
}

func (in *inventory) findOwner(v *node) {
	for i := range in.sets {
		if metav1.IsControlledBy(v.pod, &in.sets[i]) {
			v.set = &in.sets[i]
		}
	}
	name := workload.DeploymentOf(v.pod)
	if i := slices.IndexFunc(in.deployments, func(d appsv1.Deployment) bool { return d.Name == name }); i >= 0 {
		v.deployment = &in.deployments[i]
	}
}

// possibleNames returns the names of the node's Helm release, workload and pod, without repetitions.
func (v *node) possibleNames() (names []string) {
	all := []string{v.pod.Annotations[releaseAnnotation], v.pod.Labels[instanceLabel], v.pod.Name}
	switch {
	case v.set != nil && workload.Replicas(v.set) > 1:
		all = []string{v.pod.Name}
	case v.set != nil:
		all = []string{v.set.Annotations[releaseAnnotation], v.pod.Labels[instanceLabel], v.set.Name, v.pod.Name}
	case v.deployment != nil:
		all = []string{v.deployment.Annotations[releaseAnnotation], v.pod.Labels[instanceLabel], v.deployment.Name, v.pod.Name}
	}
	for _, name := range all {
		name = dnsLabel(name)
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

var notInLabel = regexp.MustCompile(`[^a-z0-9]+`)

// dnsLabel turns text into a name that Kubernetes accepts; empty if nothing is left.
func dnsLabel(text string) string {
	if validation.IsDNS1123Label(text) == nil {
		return text
	}
	text = notInLabel.ReplaceAllString(strings.ToLower(text), "-")
	return strings.Trim(text[:min(len(text), validation.DNS1123LabelMaxLength)], "-")
}

// workload returns the node's workload in kubectl's format, such as statefulset/alice.
func (v *node) workload() string {
	switch {
	case v.set != nil:
		return "statefulset/" + v.set.Name
	case v.deployment != nil:
		return "deployment/" + v.deployment.Name
	}
	return "pod/" + v.pod.Name
}

// persistent reports whether the pod has a volume that outlives it.
func (v *node) persistent() bool {
	return slices.ContainsFunc(v.pod.Spec.Volumes, func(volume corev1.Volume) bool {
		return volume.PersistentVolumeClaim != nil || volume.HostPath != nil
	})
}

// image returns the node's image as its workload specifies it. A mutating webhook may have changed the pod's image.
func (v *node) image() string {
	t := corev1.PodTemplateSpec{ObjectMeta: v.pod.ObjectMeta, Spec: v.pod.Spec}
	switch {
	case v.set != nil:
		t = v.set.Spec.Template
	case v.deployment != nil:
		t = v.deployment.Spec.Template
	}
	return workload.NodeContainer(&corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}).Image
}

// ownsSet reports whether the node's StatefulSet runs only nodes of its validator.
func (v *node) ownsSet() bool {
	if v.set == nil || int(v.replica()) >= workload.Replicas(v.set) {
		return false
	}
	for replica := range workload.Replicas(v.set) {
		runs := func(other *node) bool { return other.pod.Name == roster.PodName(v.set.Name, replica) }
		if !runs(v) && !slices.ContainsFunc(v.signerGroup, runs) {
			return false
		}
	}
	return true
}

// replica returns the ordinal of the node's pod in its StatefulSet.
func (v *node) replica() int32 {
	ordinal, _ := roster.Ordinal(v.set.Name, v.pod.Name)
	return int32(ordinal)
}

// findSharedSet returns the StatefulSet that runs all the given nodes, if it has several replicas. Otherwise it
// returns nil. Rollcall manages all pods of such a StatefulSet, so each of its pods must be a node that was
// queried.
func (a *adoption) findSharedSet(nodes []*node) (*appsv1.StatefulSet, error) {
	set := nodes[0].set
	unsuitable := func(v *node) bool { return v.set != set || !v.persistent() }
	if set == nil || workload.Replicas(set) < 2 || slices.ContainsFunc(nodes, unsuitable) {
		return nil, nil
	}
	for _, ordinal := range workload.UnitsOf(roster.Order{}, set).Asked() {
		name := roster.PodName(set.Name, ordinal)
		switch {
		case slices.ContainsFunc(a.nodes, func(v *node) bool { return v.set == set && v.pod.Name == name }):
			continue
		case slices.ContainsFunc(a.inventoryOf(nodes[0].cluster).pods, func(p corev1.Pod) bool { return p.Name == name }):
			return nil, nil
		default:
			return nil, fault.New(fault.Transient, "a node is unreachable, so its chain and its consensus key are unknown").
				Because("StatefulSet %s has no pod %s", set.Name, name).
				Hint("%s", remedy.Kubectl("describe statefulset %s", set.Name).In(a.namespace))
		}
	}
	return set, nil
}

// futureNode returns a node for a pod that the StatefulSet would create in a scale-up. It returns nil if name is
// not such a pod.
func futureNode(set *appsv1.StatefulSet, name string, port int32) *node {
	ordinal, ok := roster.Ordinal(set.Name, name)
	current := workload.UnitsOf(roster.Order{}, set).Asked() // the ordinals of the StatefulSet's replicas
	if !ok || len(current) == 0 || ordinal <= current[len(current)-1] {
		return nil
	}
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: *set.Spec.Template.Spec.DeepCopy()}
	p.Labels = labels.Merge(set.Spec.Template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: name})
	p.Spec.Hostname, p.Spec.Subdomain = name, set.Spec.ServiceName
	return &node{pod: p, port: port, future: true, name: name, set: set}
}

// identityLabels keep their values when a pod is replaced, unlike versions, revisions and states.
var identityLabels = []string{instanceLabel, "app.kubernetes.io/name", "app.kubernetes.io/component", "app", "name"}

// selectorOf returns labels that select only the node's pod, and the pods that will replace it.
func (in *inventory) selectorOf(v *node) (labels.Set, error) {
	selector := labels.Set{}
	switch {
	case v.set != nil:
		return labels.Set{appsv1.StatefulSetPodNameLabel: v.pod.Name}, nil
	case v.deployment != nil:
		maps.Copy(selector, v.deployment.Spec.Selector.MatchLabels)
		if in.matchesOnly(selector, v.pod) {
			return selector, nil
		}
	}
	// All identifying labels are used, so that a later pod of the same Helm release, such as a hook's pod, is less
	// likely to match. Kubernetes operators label a pod with its own name, or with the name of their custom resource.
	owner := metav1.GetControllerOf(v.pod)
	for key, value := range v.pod.Labels {
		namesOwner := owner != nil && value == owner.Name
		if slices.Contains(identityLabels, key) || value == v.pod.Name || namesOwner {
			selector[key] = value
		}
	}
	if !in.matchesOnly(selector, v.pod) {
		return nil, fault.New(fault.Config, "no stable labels select only pod %s, so Rollcall could not find its successor", v.pod.Name).
			Hint("give each node's pod its own value of the label %s, or run the nodes in a StatefulSet", instanceLabel)
	}
	return selector, nil
}
