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

// placement returns a spec with the scheduling constraints of a chain node's pod. A nonempty host restricts it to that
// Kubernetes node. Pod affinity and spread constraints are omitted: they depend on the pod's labels, which the Job must
// not copy because a Service may select them.
func placement(t corev1.PodSpec, host string) corev1.PodSpec {
	p := corev1.PodSpec{
		NodeName: t.NodeName, NodeSelector: t.NodeSelector, Tolerations: t.Tolerations, SchedulerName: t.SchedulerName,
		PriorityClassName: t.PriorityClassName, RuntimeClassName: t.RuntimeClassName, HostUsers: t.HostUsers,
	}
	switch {
	case host != "":
		p.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchFields: []corev1.NodeSelectorRequirement{
					{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{host}},
				},
			}},
		}}}
	case t.Affinity != nil && t.Affinity.NodeAffinity != nil:
		p.Affinity = &corev1.Affinity{NodeAffinity: t.Affinity.NodeAffinity}
	}
	return p
}

// pinToHost binds the Job to the Kubernetes node that has a pod's hostPath. It refuses a pod that could move: on
// another Kubernetes node, it would find other data and an older signing state.
func (p *Plan) pinToHost(ctx context.Context, c *kube.Clients, set *appsv1.StatefulSet, pod *corev1.Pod) error {
	template := set.Spec.Template.Spec
	if namesHost(template) {
		return nil
	}
	const hint = "add a nodeSelector for the label " + corev1.LabelHostname + " of %s to the pod template"
	unbound := fault.New(fault.Refused, "%s uses a hostPath, and its next pod may start on another Kubernetes node, without its signing state", title(set))
	if pod == nil || pod.Spec.NodeName == "" {
		return unbound.Hint(hint, "the Kubernetes node that has the data")
	}
	p.KubernetesNode = pod.Spec.NodeName
	switch elsewhere, err := schedule.FitsElsewhere(ctx, c, template, p.KubernetesNode); {
	case err != nil:
		p.Risk = unbound.Because("the Kubernetes nodes cannot be listed: %w", err).Hint(hint, p.KubernetesNode)
	case elsewhere:
		return unbound.Hint(hint, p.KubernetesNode)
	}
	return nil
}

// namesHost reports whether a spec allows only one Kubernetes node, by its name.
func namesHost(t corev1.PodSpec) bool {
	if t.NodeName != "" || t.NodeSelector[corev1.LabelHostname] != "" {
		return true
	}
	if t.Affinity == nil || t.Affinity.NodeAffinity == nil || t.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return false
	}
	terms := t.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	selectsOneHost := func(r corev1.NodeSelectorRequirement) bool {
		byName := r.Key == corev1.LabelHostname || r.Key == metav1.ObjectNameField
		return byName && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
	}
	return len(terms) == 1 && slices.ContainsFunc(slices.Concat(terms[0].MatchExpressions, terms[0].MatchFields), selectsOneHost)
}
