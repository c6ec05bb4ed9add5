package workload

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// LabelGuarded gives v1alpha1.GuardedLabel to the nodes' workloads that lack it. The label affects no pod, so the write needs no lock.
func LabelGuarded(ctx context.Context, clients *kube.Clients, states *NodeStates, nodes roster.Ordinals) error {
	var unlabeled []int
	seen := map[roster.Workload]bool{}
	for _, ordinal := range nodes {
		owner, state := states.Layout.Workload(ordinal), states.ByOrdinal[ordinal]
		if states.Layout.HasPodTemplate(ordinal) && state.TemplateRevision != "" && !state.HasGuardedLabel && state.Controller == "" && !seen[owner] {
			unlabeled, seen[owner] = append(unlabeled, ordinal), true
		}
	}
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"true"}}}`, v1alpha1.GuardedLabel)
	all := commonWorkloads{client: clients, layout: states.Layout}
	return errors.Join(concurrent.Map(unlabeled, maxConcurrentWorkloads, func(ordinal int) error {
		if states.Layout.Workload(ordinal).Kind == roster.Deployment {
			object := all.deployment(ordinal).object()
			_, err := object.patch(ctx, types.MergePatchType, patch)
			return object.wrapAPIError(err)
		}
		object := all.statefulSetFor(ordinal).object()
		_, err := object.patch(ctx, types.MergePatchType, patch)
		return object.wrapAPIError(err)
	})...)
}
