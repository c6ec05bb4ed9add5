package restartcheck

import (
	"context"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podresource "k8s.io/component-helpers/resource"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks, before a chain node's pod is deleted, that the API server would accept the replacement pod. It
// creates that pod with a server-side dry run, so that admission webhooks, Pod Security and quotas all apply.

// skipAdmissionAnnotation on a ValidatorNetwork disables the admission check. It is for policies that admit a
// controller's pods, but reject the same pods from another user.
const skipAdmissionAnnotation = "rollcall.dev/skip-admission-check"

// checkPodAdmission checks by a dry run that the API server would create the new pod.
func (in *checkInput) checkPodAdmission(ctx context.Context) (diag.Finding, error) {
	if in.nodeState.Pod == nil || !in.NodeStates.Layout.HasPodTemplate(in.Ordinal) {
		return diag.Finding{}, nil
	}
	if in.Network.Annotations[skipAdmissionAnnotation] == "true" {
		return diag.Finding{Severity: diag.Unknown, Message: "not checked because of the annotation " + skipAdmissionAnnotation}, nil
	}
	// Any pod may be evicted, so all of them are checked at once. One dry run serves the pods of a revision.
	key := in.nodeState.Cluster + "/" + in.Revision
	if at, _ := load(in.Cache, &in.Cache.admitted, key); in.IsEviction && time.Since(at) < objectTTL {
		return diag.Finding{}, nil
	}
	template, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
	if err != nil {
		return diag.Finding{}, err
	}
	if dryRunErr := workload.DryRunReplacementPod(ctx, in.Clients, in.NodeStates, in.Ordinal, template, in.Image); dryRunErr != nil {
		return in.classifyDryRunError(ctx, dryRunErr), nil
	}
	store(in.Cache, &in.Cache.admitted, key, time.Now())
	return diag.Finding{}, nil
}

// classifyDryRunError decides whether the workload's controller would get the same error as the dry run. If so, it
// refuses the restart.
func (in *checkInput) classifyDryRunError(ctx context.Context, dryRunErr error) diag.Finding {
	// Remove the pod's name from the message, so that Checker.Report can merge the results of nodes with the same cause.
	text := strings.TrimPrefix(dryRunErr.Error(), `pods "`+in.nodeState.Pod.Name+`" is forbidden: `)
	advice := remedy.New("%s, then %s", workload.CreateFailureAdvice(text), remedy.RunCommandAgain)
	switch quota := exceededQuotaPattern.FindStringSubmatch(text); {
	case quota != nil:
		clients := in.Clients.ForCluster(in.nodeState.Cluster)
		// Read the pod again, because in.nodeState.Pod is a trimmed copy that lacks parts of the spec.
		oldPod, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, in.nodeState.Pod.Name, metav1.GetOptions{})
		if err != nil {
			return notChecked(err)
		}
		if fitsAfterDeletion(oldPod, parseQuantities(quota[1]), parseQuantities(quota[2]), parseQuantities(quota[3])) {
			return diag.Finding{}
		}
	case kube.IsAdmissionDenial(dryRunErr):
		advice = remedy.New("%s; if the rule exempts the workload's controller, annotate the ValidatorNetwork with %s=true",
			advice, skipAdmissionAnnotation)
	case apierrors.IsForbidden(dryRunErr):
		return diag.Finding{Severity: diag.Unknown, Message: "not checked without the optional permission to create pods"}
	default:
		return notChecked(dryRunErr)
	}
	return diag.Finding{Severity: diag.Failed, Message: "the API server would refuse its new pod: " + text, Advice: advice}
}

// exceededQuotaPattern matches the message of the ResourceQuota admission plugin. The message is parsed because
// Rollcall's workflows have no permission to read the quota itself.
var exceededQuotaPattern = regexp.MustCompile(`exceeded quota: \S+, requested: (\S+), used: (\S+), limited: (\S+)`)

func parseQuantities(list string) map[string]resource.Quantity {
	all := map[string]resource.Quantity{}
	for item := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(item, "=")
		if q, err := resource.ParseQuantity(value); err == nil {
			all[name] = q
		}
	}
	return all
}

// fitsAfterDeletion reports whether a quota has room for the new pod once the old pod is gone. The dry run has
// counted both pods, because the old pod still exists.
func fitsAfterDeletion(old *corev1.Pod, requested, used, limited map[string]resource.Quantity) bool {
	for name, limit := range limited {
		total := used[name]
		total.Add(requested[name])
		total.Sub(quotaUsage(old, name))
		if total.Cmp(limit) > 0 {
			return false
		}
	}
	return true
}

// quotaUsage returns how much of one quota resource, such as limits.memory, a pod uses.
func quotaUsage(pod *corev1.Pod, name string) resource.Quantity {
	if name == "pods" || name == "count/pods" {
		return resource.MustParse("1")
	}
	options := podresource.PodResourcesOptions{UseStatusResources: true}
	if limit, ok := strings.CutPrefix(name, "limits."); ok {
		return podresource.PodLimits(pod, options)[corev1.ResourceName(limit)]
	}
	return podresource.PodRequests(pod, options)[corev1.ResourceName(strings.TrimPrefix(name, "requests."))]
}
