package restartcheck

import (
	"context"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podresource "k8s.io/component-helpers/resource"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// skipAdmissionAnnotation on a ValidatorNetwork disables the admission check. It is for policies that admit a
// controller's pods, but reject the same pods from another user.
const skipAdmissionAnnotation = "rollcall.dev/skip-admission-check"

// admission checks by a dry run that the API server would create the new pod.
func (s *subject) admission(ctx context.Context) (Result, error) {
	if s.unit.Pod == nil || !s.Units.Order.Editable(s.Ordinal) {
		return Result{}, nil
	}
	if s.Network.Annotations[skipAdmissionAnnotation] == "true" {
		return Result{Verdict: Unknown, Message: "not checked because of the annotation " + skipAdmissionAnnotation}, nil
	}
	template, err := s.Template(ctx, s.Ordinal, s.Revision)
	if err != nil {
		return Result{}, err
	}
	if answer := workload.TrySuccessor(ctx, s.Clients, s.Units, s.Ordinal, template, s.Image); answer != nil {
		return s.classifyDryRunError(ctx, answer), nil
	}
	return Result{}, nil
}

// classifyDryRunError decides whether the workload's controller would get the same error as the dry run.
func (s *subject) classifyDryRunError(ctx context.Context, answer error) Result {
	text := strings.TrimPrefix(answer.Error(), `pods "`+s.unit.Pod.Name+`" is forbidden: `) // so that a report merges equal causes
	fix := remedy.New("%s, then %s", workload.RefusalRemedy(text), remedy.CommandAgain)
	switch quota := exceededQuota.FindStringSubmatch(text); {
	case quota != nil:
		c := s.Clients.In(s.unit.Cluster)
		old, err := c.Kube.CoreV1().Pods(c.Namespace).Get(ctx, s.unit.Pod.Name, metav1.GetOptions{}) // the cached pod has only a part of the spec
		if err != nil {
			return notChecked(err)
		}
		if fitsAfterDeletion(old, quantities(quota[1]), quantities(quota[2]), quantities(quota[3])) {
			return Result{}
		}
	case rejected(answer):
		fix = remedy.New("%s; if the rule exempts the workload's controller, annotate the ValidatorNetwork with %s=true",
			fix, skipAdmissionAnnotation)
	case apierrors.IsForbidden(answer):
		return Result{Verdict: Unknown, Message: "not checked without the optional permission to create pods"}
	default:
		return notChecked(answer)
	}
	return Result{Verdict: Refused, Message: "the API server would refuse its new pod: " + text, Fix: fix}
}

// rejected reports whether an error comes from validation or admission control. It also matches the text, because
// a webhook chooses its own status code.
func rejected(err error) bool {
	text := err.Error()
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) && !kube.Refusal(text).Empty() ||
		strings.Contains(text, "denied the request") || strings.Contains(text, "failed calling webhook")
}

// exceededQuota matches the message of the ResourceQuota admission plugin. Workflows have no permission to read
// the quota itself.
var exceededQuota = regexp.MustCompile(`exceeded quota: \S+, requested: (\S+), used: (\S+), limited: (\S+)`)

func quantities(list string) map[string]resource.Quantity {
	all := map[string]resource.Quantity{}
	for item := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(item, "=")
		if q, err := resource.ParseQuantity(value); err == nil {
			all[name] = q
		}
	}
	return all
}

// fitsAfterDeletion reports whether a quota has room for the new pod once the old pod is gone. The dry run has counted both.
func fitsAfterDeletion(old *corev1.Pod, requested, used, limited map[string]resource.Quantity) bool {
	for name, limit := range limited {
		total := used[name].DeepCopy()
		total.Add(requested[name])
		total.Sub(usage(old, name))
		if total.Cmp(limit) > 0 {
			return false
		}
	}
	return true
}

// usage is what a pod occupies of one resource of a quota.
func usage(pod *corev1.Pod, name string) resource.Quantity {
	if name == "pods" || name == "count/pods" {
		return resource.MustParse("1")
	}
	options := podresource.PodResourcesOptions{UseStatusResources: true}
	if limit, ok := strings.CutPrefix(name, "limits."); ok {
		return podresource.PodLimits(pod, options)[corev1.ResourceName(limit)]
	}
	return podresource.PodRequests(pod, options)[corev1.ResourceName(strings.TrimPrefix(name, "requests."))]
}
