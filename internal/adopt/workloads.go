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

// Helm sets this annotation, and most charts set this label, to the name of the release.
const (
	releaseAnnotation = "meta.helm.sh/release-name"
	instanceLabel     = "app.kubernetes.io/instance"
)

// identifyWorkloads finds the workload of each chain node, gives each node the first of its possibleNames that is unique, and sorts the nodes
// by name.
func (a *adoption) identifyWorkloads() {
	// podsByName lists the pods that could have each name. checkNamesAcrossClusters handles pod names that repeat in several clusters.
	podsByName := map[string][]string{}
	for _, chainNode := range a.nodes {
		a.inventoryOf(chainNode.cluster).findOwner(chainNode)
		for _, name := range chainNode.possibleNames() {
			if !slices.Contains(podsByName[name], chainNode.pod.Name) {
				podsByName[name] = append(podsByName[name], chainNode.pod.Name)
			}
		}
	}
	for _, chainNode := range a.nodes {
		names := chainNode.possibleNames()
		chainNode.name = names[len(names)-1]
		if i := slices.IndexFunc(names, func(name string) bool { return len(podsByName[name]) == 1 }); i >= 0 {
			chainNode.name = names[i]
		}
	}
	a.sortNodes()
}

// sortNodes sorts the nodes by name. Trailing digits are compared as numbers, so that node-2 precedes node-10.
func (a *adoption) sortNodes() {
	stem := func(chainNode *node) string { return strings.TrimRight(chainNode.name, "0123456789") }
	slices.SortFunc(a.nodes, func(chainNode, other *node) int {
		return cmp.Or(
			cmp.Compare(stem(chainNode), stem(other)),
			cmp.Compare(len(chainNode.name), len(other.name)),
			cmp.Compare(chainNode.name, other.name),
			cmp.Compare(chainNode.cluster, other.cluster),
		)
	})
}

// findOwner sets the StatefulSet or the Deployment that controls the node's pod, if there is one.
func (in *inventory) findOwner(chainNode *node) {
	for i := range in.sets {
		if metav1.IsControlledBy(chainNode.pod, &in.sets[i]) {
			chainNode.statefulSet = &in.sets[i]
		}
	}
	name := workload.DeploymentOf(chainNode.pod)
	if i := slices.IndexFunc(in.deployments, func(d appsv1.Deployment) bool { return d.Name == name }); i >= 0 {
		chainNode.deployment = &in.deployments[i]
	}
}

// possibleNames returns the names of the node's Helm release, workload and pod, without repetitions.
func (n *node) possibleNames() (names []string) {
	all := []string{n.pod.Annotations[releaseAnnotation], n.pod.Labels[instanceLabel], n.pod.Name}
	switch {
	case n.statefulSet != nil && workload.Replicas(n.statefulSet) > 1:
		all = []string{n.pod.Name}
	case n.statefulSet != nil:
		all = []string{n.statefulSet.Annotations[releaseAnnotation], n.pod.Labels[instanceLabel], n.statefulSet.Name, n.pod.Name}
	case n.deployment != nil:
		all = []string{n.deployment.Annotations[releaseAnnotation], n.pod.Labels[instanceLabel], n.deployment.Name, n.pod.Name}
	}
	for _, name := range all {
		name = dnsLabel(name)
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

var invalidDNSLabelChars = regexp.MustCompile(`[^a-z0-9]+`)

// dnsLabel turns text into a name that Kubernetes accepts; empty if nothing is left.
func dnsLabel(text string) string {
	if validation.IsDNS1123Label(text) == nil {
		return text
	}
	text = invalidDNSLabelChars.ReplaceAllString(strings.ToLower(text), "-")
	return strings.Trim(text[:min(len(text), validation.DNS1123LabelMaxLength)], "-")
}

// workload returns the node's workload in kubectl's format, such as statefulset/alice.
func (n *node) workload() string {
	switch {
	case n.statefulSet != nil:
		return "statefulset/" + n.statefulSet.Name
	case n.deployment != nil:
		return "deployment/" + n.deployment.Name
	}
	return "pod/" + n.pod.Name
}

// hasPersistentVolume reports whether the pod has a volume that outlives the pod.
func (n *node) hasPersistentVolume() bool {
	return slices.ContainsFunc(n.pod.Spec.Volumes, func(volume corev1.Volume) bool {
		return volume.PersistentVolumeClaim != nil || volume.HostPath != nil
	})
}

// image returns the node's image as its workload specifies it. A mutating webhook may have changed the pod's image.
func (n *node) image() string {
	template := corev1.PodTemplateSpec{ObjectMeta: n.pod.ObjectMeta, Spec: n.pod.Spec}
	switch {
	case n.statefulSet != nil:
		template = n.statefulSet.Spec.Template
	case n.deployment != nil:
		template = n.deployment.Spec.Template
	}
	return workload.NodeContainer(&corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}).Image
}

// replica returns the ordinal of the node's pod in its StatefulSet.
func (n *node) replica() int32 {
	ordinal, _ := roster.PodOrdinal(n.statefulSet.Name, n.pod.Name)
	return int32(ordinal)
}

// findSharedSet returns the StatefulSet that runs all the given nodes, if it has several replicas. Otherwise it returns nil. Rollcall manages
// all pods of such a StatefulSet, so it qualifies only if each of its pods is a chain node that the adoption has queried.
func (a *adoption) findSharedSet(nodes []*node) (*appsv1.StatefulSet, error) {
	set := nodes[0].statefulSet
	unsuitable := func(chainNode *node) bool { return chainNode.statefulSet != set || !chainNode.hasPersistentVolume() }
	if set == nil || workload.Replicas(set) < 2 || slices.ContainsFunc(nodes, unsuitable) {
		return nil, nil
	}
	for _, ordinal := range workload.NodeStatesOf(roster.Layout{}, set).ExpectedValidators() {
		name := roster.PodName(set.Name, ordinal)
		switch {
		case slices.ContainsFunc(a.nodes, func(chainNode *node) bool { return chainNode.statefulSet == set && chainNode.pod.Name == name }):
			continue
		case slices.ContainsFunc(a.inventoryOf(nodes[0].cluster).pods, func(p corev1.Pod) bool { return p.Name == name }):
			return nil, nil
		default:
			return nil, fault.New(fault.Transient, "a node is unreachable, so its chain and its consensus key are unknown").
				Because("StatefulSet %s has no pod %s", set.Name, name).
				WithAdvice("%s", remedy.Kubectl("describe statefulset %s", set.Name).InNamespace(a.namespace))
		}
	}
	return set, nil
}

// futureNode returns a node for a pod that the StatefulSet would create in a scale-up. It returns nil if name is
// not such a pod.
func futureNode(set *appsv1.StatefulSet, name string, port int32) *node {
	ordinal, ok := roster.PodOrdinal(set.Name, name)
	current := workload.NodeStatesOf(roster.Layout{}, set).ExpectedValidators() // the ordinals of the StatefulSet's replicas
	if !ok || len(current) == 0 || ordinal <= current[len(current)-1] {
		return nil
	}
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: *set.Spec.Template.Spec.DeepCopy()}
	p.Labels = labels.Merge(set.Spec.Template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: name})
	p.Spec.Hostname, p.Spec.Subdomain = name, set.Spec.ServiceName
	return &node{pod: p, port: port, isFuturePod: true, name: name, statefulSet: set}
}

// identityLabels are the labels that keep their values when a pod is replaced, unlike labels for a version, a revision or a state.
var identityLabels = []string{instanceLabel, "app.kubernetes.io/name", "app.kubernetes.io/component", "app", "name"}

// selectorOf returns labels that select only the node's pod, and the pods that will replace it.
func (in *inventory) selectorOf(chainNode *node) (labels.Set, error) {
	selector := labels.Set{}
	switch {
	case chainNode.statefulSet != nil:
		return labels.Set{appsv1.StatefulSetPodNameLabel: chainNode.pod.Name}, nil
	case chainNode.deployment != nil:
		maps.Copy(selector, chainNode.deployment.Spec.Selector.MatchLabels)
		if in.matchesOnly(selector, chainNode.pod) {
			return selector, nil
		}
	}
	// The selector gets all of the pod's identityLabels, so that a later pod of the same Helm release, such as a hook's pod, is less
	// likely to match. It also gets the labels whose value is the name of the pod or of the pod's owner, because Kubernetes operators
	// identify their pods with such labels.
	owner := metav1.GetControllerOf(chainNode.pod)
	for key, value := range chainNode.pod.Labels {
		namesOwner := owner != nil && value == owner.Name
		if slices.Contains(identityLabels, key) || value == chainNode.pod.Name || namesOwner {
			selector[key] = value
		}
	}
	if !in.matchesOnly(selector, chainNode.pod) {
		return nil, fault.New(fault.Config, "no stable labels select only pod %s, so Rollcall could not find its successor", chainNode.pod.Name).
			WithAdvice("give each node's pod its own value of the label %s, or run the nodes in a StatefulSet", instanceLabel)
	}
	return selector, nil
}
