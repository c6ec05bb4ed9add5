package workload

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// chownEventReason is the reason field of a kubelet event. The event reports that changing the ownership of a volume's
// files to the pod's fsGroup is slow. The event is sent after 30 seconds, and then every minute
// (pkg/volume/volume_linux.go).
const chownEventReason = "VolumePermissionChangeInProgress"

var processedFiles = regexp.MustCompile(`processed (\d+) files`)

// VolumeChownProgress describes how far the kubelet has applied a pod's fsGroup to its volumes. The text changes only
// with the progress. It is empty if the kubelet reports no such work, or if its events cannot be read.
func VolumeChownProgress(ctx context.Context, clients *kube.Clients, pod *corev1.Pod) string {
	if pod.Spec.NodeName == "" || !IsBeingCreated(pod) {
		return ""
	}
	selector := fields.Set{"regarding.uid": string(pod.UID), "reason": chownEventReason}
	events, err := clients.ForPod(pod).Kube.EventsV1().Events(clients.Namespace).List(ctx,
		metav1.ListOptions{FieldSelector: selector.String(), Limit: maxEvents})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	const phase = "the kubelet is changing the owner of a volume's files"
	files := 0
	for _, e := range events.Items {
		if match := processedFiles.FindStringSubmatch(e.Note); match != nil {
			n, _ := strconv.Atoi(match[1]) // the pattern admits only digits
			files = max(files, n)
		}
	}
	if files == 0 {
		return phase
	}
	return fmt.Sprintf("%s (%d so far)", phase, files)
}
