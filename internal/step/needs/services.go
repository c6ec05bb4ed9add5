package needs

import (
	"context"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// addServices adds the Services through which a needed node or Rollcall reaches a needed node. A peer list may still have the Service of a removed
// validator, which must stay deletable. So the other Services of a peer list count only if the node has no other peer.
func addServices(ctx context.Context, checker restartcheck.Checker, byNode map[int]restartcheck.Needs, found *list) error {
	byCluster := checker.NodeStates.Layout.GroupByCluster(slices.Sorted(maps.Keys(byNode)))
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		clients, nodes := checker.Clients.ForCluster(cluster), byCluster[cluster]
		services, err := clients.Kube.CoreV1().Services(clients.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return kube.WrapWithCluster(cluster, kube.WrapAPIError(err, "list", "services", clients.Namespace, ""))
		}
		selectors := map[string]map[string]string{}
		for i := range services.Items {
			selectors[services.Items[i].Name] = services.Items[i].Spec.Selector
		}
		targets := map[string]int{} // the first needed node behind each Service; -1 for none
		targetOf := func(service workload.Reference) int {
			if _, isKnown := targets[service.Name]; !isKnown {
				targets[service.Name], found.read = firstSelected(checker.NodeStates, nodes, selectors[service.Name]), append(found.read, service)
			}
			return targets[service.Name]
		}
		for _, ordinal := range nodes {
			hasPeer := byNode[ordinal].HasOtherPeers
			for _, service := range byNode[ordinal].PeerServices {
				if target := targetOf(service); target >= 0 {
					found.add(target, service)
					hasPeer = true
				}
			}
			if !hasPeer {
				found.add(ordinal, byNode[ordinal].PeerServices...)
			}
			if service := checker.ServiceOfURL(ordinal, string(census.Endpoint(checker.Network, ordinal))); service.Name != "" && targetOf(service) >= 0 {
				found.add(targetOf(service), service)
			}
		}
	}
	return nil
}

// firstSelected returns the first of the nodes whose pod a Service's selector matches; -1 if there is none.
func firstSelected(states *workload.NodeStates, nodes roster.Ordinals, selector map[string]string) int {
	if len(selector) == 0 {
		return -1
	}
	matcher := labels.SelectorFromValidatedSet(selector)
	for _, ordinal := range nodes {
		if pod := states.ByOrdinal[ordinal].Pod; pod != nil && matcher.Matches(labels.Set(pod.Labels)) {
			return ordinal
		}
	}
	return -1
}
