package restartcheck

import (
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkPullPolicy warns if a chain node's pod cannot start without its image registry, because of imagePullPolicy:
// Always. Rollcall tests the pull before it stops a node, but nothing tests the pull before an eviction or a crash.
func (in *checkInput) checkPullPolicy(ctx context.Context) (diag.Finding, error) {
	pod := in.nodeState.Pod // prefer the real pod, because admission webhooks may have changed its pull policy
	if pod == nil || in.Revision != in.nodeState.PodRevision {
		template, err := in.PodFromRevision(ctx, in.Ordinal, in.Revision)
		if err != nil {
			return diag.Finding{}, err
		}
		pod = template
	}
	images := workload.AlwaysPulledImages(&pod.Spec)
	if len(images) == 0 {
		return diag.Finding{}, nil
	}
	var registries []string
	for _, image := range images {
		registries = append(registries, workload.Registry(image))
	}
	slices.Sort(registries)
	return diag.Finding{
		Severity: diag.Warning,
		Message: "the kubelet pulls " + strings.Join(images, " and ") + " at each start, so the node cannot return during an outage of " +
			strings.Join(slices.Compact(registries), " or "),
		Advice: remedy.New("set imagePullPolicy: IfNotPresent with a fixed tag or a digest in the pod template; to test the pulls now, run: %s",
			remedy.Roll().WithParameter(operation.ParamDryRun, true)),
	}, nil
}
