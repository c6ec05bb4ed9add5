package needs

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// WorkloadsWithoutPods returns the workloads of the nodes that have no pod at all. The states lack the pods that a deleted StatefulSet has
// orphaned, so the pods of a cluster are listed again if a workload seems to have none.
func WorkloadsWithoutPods(
	ctx context.Context, clients *kube.Clients, states *workload.NodeStates, nodes roster.Ordinals, recorded *v1alpha1.Needs,
) (names []string, _ error) {
	byCluster := states.Layout.GroupByCluster(slices.DeleteFunc(slices.Clone(nodes), states.Layout.LacksPodTemplate))
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		candidates := map[roster.Workload]bool{}
		for _, ordinal := range byCluster[cluster] {
			owner, state := states.Layout.Workload(ordinal), states.ByOrdinal[ordinal]
			if state.ClusterErr != nil && slices.Contains(recorded.WorkloadsWithoutPods, owner.Path()) {
				names = append(names, owner.Path())
			}
			if hasNone, isKnown := candidates[owner]; hasNone || !isKnown {
				candidates[owner] = state.Pod == nil && state.ClusterErr == nil
			}
		}
		maps.DeleteFunc(candidates, func(_ roster.Workload, hasNone bool) bool { return !hasNone })
		if len(candidates) == 0 {
			continue
		}
		if err := workload.EachPod(ctx, clients.ForCluster(cluster), "", func(pod *corev1.Pod) {
			delete(candidates, workload.OwnerOf(pod))
			delete(candidates, roster.Workload{Kind: roster.StatefulSet, Name: strings.TrimSuffix(pod.GenerateName, "-")})
		}); err != nil {
			return recorded.WorkloadsWithoutPods, kube.WrapWithCluster(cluster, err)
		}
		for owner := range candidates {
			names = append(names, owner.Path())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
