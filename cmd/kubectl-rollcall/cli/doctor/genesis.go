package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// genesis repeats why the Job of a new devnet couldn't make its keys and genesis.
func (x *examination) genesis(ctx context.Context) {
	const check = "keys and genesis"
	l, err := x.d.Clients.Kube.CoreV1().Pods(x.n.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=genesis,rollcall.dev/network=" + x.n.Name})
	if err != nil || len(l.Items) == 0 {
		return // another kind of network, or made long ago
	}
	last := slices.MaxFunc(l.Items, func(a, b corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	switch why := cmp.Or(ending(&last), workload.Trouble(&last)); {
	case last.Status.Phase == corev1.PodSucceeded:
		x.add(check, OK, "", "made by pod %s", last.Name)
	case why != "":
		x.add(check, Failed, fmt.Sprintf("correct the network's file and apply it again; if nothing follows within minutes, the Job has given up: "+
			"first kubectl -n %s delete job -l app.kubernetes.io/component=genesis", x.n.Namespace), "%s", why)
	default:
		x.add(check, Unknown, "", "pod %s is making them", last.Name)
	}
}

// ending is the last message of the container that a pod has failed with; empty when none has.
func ending(p *corev1.Pod) string {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if end := c.State.Terminated; end != nil && end.ExitCode != 0 {
			var told struct{ Message string } // as the steps write it
			if json.Unmarshal([]byte(end.Message), &told) == nil && told.Message != "" {
				return told.Message
			}
			lines := strings.Split(strings.TrimSpace(end.Message), "\n")
			return cmp.Or(strings.TrimPrefix(lines[len(lines)-1], "rollcall-node: "), end.Reason)
		}
	}
	return ""
}
