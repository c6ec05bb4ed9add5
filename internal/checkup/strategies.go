package checkup

import (
	"cmp"
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// UpdateStrategies finds the nodes that a changed pod template would restart without a quorum check.
func UpdateStrategies(ctx context.Context, s Snapshot) []diag.Finding {
	sets, err := s.statefulSets(ctx)
	if err != nil {
		return only(diag.New(diag.UpdateStrategy, diag.Unknown, "cannot list StatefulSets: %v", err))
	}
	layout, found := s.NodeStates.Layout, append(s.unpausedRollouts(sets), s.unpausedDeployments()...)
	if watched := slices.DeleteFunc(slices.Clone(s.Desired), func(o int) bool { return !layout.IsWatchOnly(o) }); len(watched) > 0 {
		found = append(found, diag.New(diag.UpdateStrategy, diag.Info, "another tool restarts %d of the validators; update them one at a time", len(watched)))
	}
	for _, ordinal := range s.Desired {
		if state := s.NodeStates.ByOrdinal[ordinal]; state.ClusterErr != nil {
			found = append(found, diag.New(diag.UpdateStrategy, diag.Unknown, "not checked for %s: %s", layout.Name(ordinal), state.NoPodReason))
		}
	}
	lacksTemplate := func(o int) bool { return !layout.HasPodTemplate(o) }
	if len(found) == 0 && (len(sets) > 0 || layout.HasDeployments()) && !slices.ContainsFunc(s.Desired, lacksTemplate) {
		return only(diag.New(diag.UpdateStrategy, diag.OK, "a change of a pod template restarts no validator"))
	}
	return found
}

// unpausedRollouts reports the StatefulSets whose rollouts are not paused. If adopt can pause several, the advice is that one command.
func (s Snapshot) unpausedRollouts(sets map[string]*appsv1.StatefulSet) (found []diag.Finding) {
	layout := s.NodeStates.Layout
	unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(sets)), func(name string) bool {
		_, isHazard := hazard.FindUnpausedRollout(sets[name])
		return !isHazard
	})
	severityOf := func(names ...string) diag.Severity {
		if slices.ContainsFunc(s.Desired, func(o int) bool { return slices.Contains(names, layout.StatefulSetName(o)) }) {
			return diag.Failed
		}
		return diag.Warning // no validator would restart
	}
	anyNotPausable := slices.ContainsFunc(unpaused, func(name string) bool { return !hazard.CanPauseRollout(sets[name]) })
	switch message := hazard.DescribeUnpausedRollout(unpaused); {
	case len(unpaused) == 0:
	case !s.Network.PausesRollouts():
		return only(diag.New(diag.UpdateStrategy, diag.Info, "%s, which the annotation %s accepts", message, v1alpha1.AutomaticRolloutsAnnotation))
	case len(unpaused) > 1 && !anyNotPausable && s.Network.Spec.Clusters == nil && adapters.IsAdoptable(s.Network.Spec.Chain):
		return only(diag.New(diag.UpdateStrategy, severityOf(unpaused...), "%s", message).WithAdvice(remedy.PauseRollouts().Advice()))
	}
	for _, name := range unpaused {
		finding, _ := hazard.FindUnpausedRollout(sets[name])
		finding.Severity, finding.Advice = severityOf(name), finding.Advice.InCluster(layout.ClusterOfStatefulSet(name))
		found = append(found, finding)
	}
	return found
}

// unpausedDeployments reports the Deployments that are not paused. It skips a Deployment that is replacing its pod, which the guard protects.
func (s Snapshot) unpausedDeployments() []diag.Finding {
	layout, severity := s.NodeStates.Layout, diag.Warning
	var names []string
	var pauses []remedy.Advice
	for _, ordinal := range layout.Followers().Union(s.Desired) {
		if state := s.NodeStates.ByOrdinal[ordinal]; state.CanPause {
			name := layout.Workload(ordinal).Name
			names, pauses = append(names, name), append(pauses, remedy.Kubectl("rollout pause deployment %s", name).InNamespace(s.Network.Namespace).InCluster(state.Cluster).Advice())
			if !roster.IsFollower(ordinal) {
				severity = diag.Failed
			}
		}
	}
	switch message := "a change of the pod template of Deployment " + fault.JoinNames(names) + " restarts its pod without a quorum check"; {
	case len(names) == 0:
		return nil
	case !s.Network.PausesRollouts():
		return only(diag.New(diag.UpdateStrategy, diag.Info, "%s, which the annotation %s accepts", message, v1alpha1.AutomaticRolloutsAnnotation))
	case len(names) > 1 && s.Network.Spec.Clusters == nil && adapters.IsAdoptable(s.Network.Spec.Chain):
		return only(diag.New(diag.UpdateStrategy, severity, "%s", message).WithAdvice(remedy.PauseRollouts().Advice()))
	default:
		return only(diag.New(diag.UpdateStrategy, severity, "%s", message).WithAdvice(remedy.Join(" && ", pauses...)))
	}
}

// GitOpsResults checks that Flux or Argo CD, if one of them applies the network, reports whether each commit was rolled out.
func GitOpsResults(ctx context.Context, s Snapshot) []diag.Finding {
	tool := fieldmanager.GitOpsTool(s.Network)
	if tool == "" {
		return nil
	}
	sets, err := s.statefulSets(ctx)
	if err != nil {
		return only(diag.New(diag.GitOpsResults, diag.Unknown, "cannot list StatefulSets: %v", err))
	}
	sorted := slices.SortedFunc(maps.Values(sets), func(a, b *appsv1.StatefulSet) int { return cmp.Compare(a.Name, b.Name) })
	if gaps := hazard.FindHealthCheckGaps(ctx, s.Clients, s.Network, sorted); len(gaps) > 0 {
		return gaps
	}
	return only(diag.New(diag.GitOpsResults, diag.OK, "%s shows the result of each commit", tool))
}

// statefulSets returns the StatefulSets of the desired validators and the followers, by name. It skips the clusters that cannot be read.
func (s Snapshot) statefulSets(ctx context.Context) (map[string]*appsv1.StatefulSet, error) {
	layout, sets := s.NodeStates.Layout, map[string]*appsv1.StatefulSet{}
	for cluster, ordinals := range layout.GroupByCluster(layout.Followers().Union(s.Desired).Without(s.NodeStates.UnreadableNodes())) {
		list, err := s.Clients.ForCluster(cluster).Kube.AppsV1().StatefulSets(s.Network.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, kube.WrapWithCluster(cluster, err)
		}
		for i, set := range list.Items {
			if slices.ContainsFunc(ordinals, func(o int) bool { return layout.StatefulSetName(o) == set.Name }) {
				sets[set.Name] = &list.Items[i]
			}
		}
	}
	return sets, nil
}
