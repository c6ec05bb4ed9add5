package forget

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file finds the PersistentVolumeClaims that may still hold the data of the previous chain after a reset. Rollcall must not forget that
// chain while such a claim exists, because a pod that starts on the old data would halt the new chain.

// claim identifies a PersistentVolumeClaim by its Kubernetes cluster and its name.
type claim struct{ cluster, name string }

// listClaims returns the claims that a pod of the network mounts, or would mount after a scale-up.
func listClaims(ctx context.Context, s *step.Session, sets []nodeWorkload) (claims []claim, _ error) {
	byCluster := map[string][]nodeWorkload{}
	for _, set := range sets {
		if set.hasClaims() {
			cluster := s.Layout.Cluster(set.ordinal)
			byCluster[cluster] = append(byCluster[cluster], set)
		}
	}
	for _, cluster := range slices.Sorted(maps.Keys(byCluster)) {
		setsInCluster := byCluster[cluster]
		list, err := s.ClientsOf(setsInCluster[0].ordinal).Kube.CoreV1().PersistentVolumeClaims(setsInCluster[0].Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, kube.WrapAPIError(err, "list", "persistentvolumeclaims", setsInCluster[0].Namespace, "")
		}
		namePattern := claimPattern(s.Layout, setsInCluster)
		for _, item := range list.Items {
			if namePattern.MatchString(item.Name) {
				claims = append(claims, claim{cluster, item.Name})
			}
		}
	}
	return claims, nil
}

// claimPattern matches the names of the workloads' claims, at any pod ordinal. It includes the claims of
// StatefulSets that do not exist yet, because a scale-up creates those as copies of an existing StatefulSet.
func claimPattern(layout roster.Layout, sets []nodeWorkload) *regexp.Regexp {
	var patterns []string
	for _, set := range sets {
		for _, name := range set.namedClaims() {
			patterns = append(patterns, regexp.QuoteMeta(name))
		}
		for _, template := range set.Spec.VolumeClaimTemplates {
			for w := range layout.Workloads() {
				patterns = append(patterns, regexp.QuoteMeta(template.Name+"-"+w.Name)+`-\d+`)
			}
		}
	}
	slices.Sort(patterns)
	return regexp.MustCompile(`^(?:` + strings.Join(slices.Compact(patterns), "|") + `)$`)
}

func (s nodeWorkload) namedClaims() []string {
	return workload.ReferencedNames(&s.Spec.Template.Spec, workload.KindClaim)
}

func (s nodeWorkload) hasClaims() bool {
	return len(s.Spec.VolumeClaimTemplates)+len(s.namedClaims()) > 0
}

// readMounts returns, for each claim, the ordinals of the chain nodes whose pods mount it. It gets each pod again, because
// workload.NodeStates omits the pods' volumes.
func readMounts(ctx context.Context, s *step.Session, workloads *workload.NodeStates) (map[claim]roster.Ordinals, error) {
	mountedBy := map[claim]roster.Ordinals{}
	for ordinal, listed := range workloads.Pods() {
		clients := s.ClientsOf(ordinal)
		pod, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, listed.Name, metav1.GetOptions{})
		if err != nil {
			return nil, kube.WrapAPIError(err, "get", "pods", clients.Namespace, listed.Name)
		}
		for _, name := range workload.ReferencedNames(&pod.Spec, workload.KindClaim) {
			c := claim{s.Layout.Cluster(ordinal), name}
			mountedBy[c] = mountedBy[c].Union(roster.Ordinals{ordinal})
		}
	}
	return mountedBy, nil
}

// requireClaimsOnNewChain fails unless every claim is mounted by a chain node that is verified to run the new chain. onNewChain lists those
// nodes. Any other claim may hold the previous chain's data. Once the previous chain is forgotten, nothing prevents an operation from
// starting a pod on that data.
func requireClaimsOnNewChain(ctx context.Context, s *step.Session, workloads *workload.NodeStates, sets []nodeWorkload, onNewChain roster.Ordinals) error {
	claims, err := listClaims(ctx, s, sets)
	if err != nil || len(claims) == 0 {
		return err
	}
	mountedBy, err := readMounts(ctx, s, workloads)
	if err != nil {
		return err
	}
	unused := slices.DeleteFunc(slices.Clone(claims), func(c claim) bool { return len(mountedBy[c]) > 0 })
	if len(unused) > 0 {
		return fault.New(fault.Refused, "the recorded history may still exist, and a pod that starts on it would halt the new chain").
			Because("no node of the new chain uses %s", describeClaims(unused)).
			WithAdvice("run %s; then %s", deleteCommands(unused), remedy.RunCommandAgain)
	}
	for _, c := range claims {
		if nodes := mountedBy[c]; !slices.ContainsFunc(nodes, onNewChain.Has) {
			return fault.New(fault.Transient, "the recorded history may still exist in %s", describeClaims([]claim{c})).
				Because("the node of %s does not show the new chain", workloads.Layout.DisplayName(nodes[0])).
				WithAdvice("wait until that node follows the new chain, or %s; then %s",
					census.DiscardDataAdvice(workloads, nodes[0]), remedy.RunCommandAgain)
		}
	}
	return nil
}

func describeClaims(claims []claim) string {
	var names []string
	for _, c := range claims {
		names = append(names, c.name+kube.ClusterSuffix(c.cluster))
	}
	if len(names) == 1 {
		return "claim " + names[0]
	}
	return "the claims " + fault.JoinNames(names)
}

// deleteCommands returns the kubectl commands that delete the claims, one for each cluster.
func deleteCommands(claims []claim) remedy.Advice {
	objects := map[string][]string{}
	for _, c := range claims {
		objects[c.cluster] = append(objects[c.cluster], "pvc/"+c.name)
	}
	var commands []remedy.Advice
	for _, cluster := range slices.Sorted(maps.Keys(objects)) {
		commands = append(commands, remedy.DeleteClaims(cluster, objects[cluster], ""))
	}
	return remedy.Join(" and ", commands...)
}
