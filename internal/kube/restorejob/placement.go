package restorejob

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
)

// schedulingSpec returns a pod spec with only the scheduling constraints of a chain node's pod template. A nonempty host
// restricts the spec to that Kubernetes node.
//
// Pod affinity and topology spread constraints are omitted, because they work only together with the labels of the
// chain node's pod. The Job's pod must not have those labels, because a Service that selects them would send traffic to
// the Job.
func schedulingSpec(template corev1.PodSpec, host string) corev1.PodSpec {
	spec := corev1.PodSpec{
		NodeName: template.NodeName, NodeSelector: template.NodeSelector, Tolerations: template.Tolerations, SchedulerName: template.SchedulerName,
		PriorityClassName: template.PriorityClassName, RuntimeClassName: template.RuntimeClassName, HostUsers: template.HostUsers,
	}
	switch {
	case host != "":
		spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchFields: []corev1.NodeSelectorRequirement{
					{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{host}},
				},
			}},
		}}}
	case template.Affinity != nil && template.Affinity.NodeAffinity != nil:
		spec.Affinity = &corev1.Affinity{NodeAffinity: template.Affinity.NodeAffinity}
	}
	return spec
}

// pinToHost binds the Job to the Kubernetes node that has a pod's hostPath volume.
//
// It returns an error if the chain node's next pod could be scheduled on another Kubernetes node. The same hostPath
// there is a different directory, with other data and possibly an older priv_validator_state.json. The validator would
// not know which blocks it has signed, and could double-sign.
func (p *Plan) pinToHost(ctx context.Context, clients *kube.Clients, set *appsv1.StatefulSet, pod *corev1.Pod) error {
	template := set.Spec.Template.Spec
	if selectsSingleHost(template) {
		return nil
	}
	// The template does not name one host, but its other constraints might still leave only the current host.
	const adviceFormat = "add a nodeSelector for the label " + corev1.LabelHostname + " of %s to the pod template"
	errMayMove := fault.New(fault.Refused, "%s uses a hostPath, and its next pod may start on another Kubernetes node, without its signing state",
		workloadDisplayName(set))
	if pod == nil || pod.Spec.NodeName == "" {
		return errMayMove.WithAdvice(adviceFormat, "the Kubernetes node that has the data")
	}
	p.KubernetesNode = pod.Spec.NodeName
	switch fitsElsewhere, err := schedule.FitsElsewhere(ctx, clients, template, p.KubernetesNode); {
	case err != nil:
		p.VolumeWarning = errMayMove.Because("the Kubernetes nodes cannot be listed: %w", err).WithAdvice(adviceFormat, p.KubernetesNode)
	case fitsElsewhere:
		return errMayMove.WithAdvice(adviceFormat, p.KubernetesNode)
	}
	return nil
}

// selectsSingleHost reports whether a spec allows only one Kubernetes node, by its name.
func selectsSingleHost(spec corev1.PodSpec) bool {
	if spec.NodeName != "" || spec.NodeSelector[corev1.LabelHostname] != "" {
		return true
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil || spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return false
	}
	terms := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	selectsOneHost := func(r corev1.NodeSelectorRequirement) bool {
		byName := r.Key == corev1.LabelHostname || r.Key == metav1.ObjectNameField
		return byName && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
	}
	return len(terms) == 1 && slices.ContainsFunc(slices.Concat(terms[0].MatchExpressions, terms[0].MatchFields), selectsOneHost)
}
