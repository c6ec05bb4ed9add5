package hazard

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Kind is a class of hazards: settings that can hinder an upgrade or a recovery. Its value is the name under which the
// doctor command shows the check.
type Kind string

// The kinds that Find reports.
const (
	// DoubleSignCheck means that double_sign_check_height is set. A validator that restarts on a halted chain then
	// cannot start.
	DoubleSignCheck Kind = "double_sign_check_height"
	// OrderedReady means that the StatefulSet recreates a lost pod only while all pods with lower ordinals are ready.
	OrderedReady Kind = "pod management"
	// PeersByPodName means that peer addresses resolve to pod IP addresses, which change with each restart.
	PeersByPodName Kind = "peer addresses"
	// UnreadyAddress means that an RPC Service omits pods that are not ready.
	UnreadyAddress Kind = "RPC Services"
	// GitOpsSelfHeal means that Flux or Argo CD would revert Rollcall's changes.
	GitOpsSelfHeal Kind = "GitOps self-heal"
	// GitOpsHealthChecks means that Flux or Argo CD can report success for a commit that is not deployed. Only
	// FindHealthCheckGaps reports it.
	GitOpsHealthChecks Kind = "GitOps results"
)

// Node describes a chain node and the workload that runs it.
type Node struct {
	// NextPod is the pod that the workload creates next. It needs a name, annotations and a complete spec.
	NextPod *corev1.Pod
	// OutdatedPod is the existing pod if it has an older revision than the pod template; otherwise nil.
	OutdatedPod *corev1.Pod
	// StatefulSet is the node's StatefulSet, or its Deployment converted to a StatefulSet. It is nil for a workload of
	// another kind.
	StatefulSet *appsv1.StatefulSet
	// RPC is the URL at which Rollcall reaches the node; empty to skip the check of the Service behind that URL.
	RPC string
	// Cluster is the Kubernetes cluster that runs the node; empty for the cluster that Find's clients connect to.
	Cluster string
	// IsFollower is true for a non-validator node, such as a sentry.
	IsFollower bool
}

// Report is the result of Find.
type Report struct {
	Findings []Finding
	// Unchecked lists what could not be read, usually for lack of an optional permission. Its entries have no advice.
	Unchecked []Finding
}

// FirstRestartBlocker returns the first hazard that would keep a halted chain from resuming after a restart of its
// pods. usesLatestPodTemplate is true if the new pods get the latest pod template instead of their current revision. A
// hazard that the latest pod template has already fixed then does not count.
func (r Report) FirstRestartBlocker(usesLatestPodTemplate bool) (Finding, bool) {
	for _, f := range r.Findings {
		if f.Kind == DoubleSignCheck && !(f.FixedInTemplate && usesLatestPodTemplate) {
			return f, true
		}
	}
	return Finding{}, false
}

// Find reports the settings that would hinder an upgrade or a recovery of the nodes. It changes nothing.
func Find(ctx context.Context, clients *kube.Clients, nodes []Node) (all Report) {
	groups := map[string][]Node{}
	for _, n := range nodes {
		groups[n.Cluster] = append(groups[n.Cluster], n)
	}
	for _, cluster := range slices.Sorted(maps.Keys(groups)) {
		r := findIn(ctx, clients.ForCluster(cluster), groups[cluster])
		all.Findings = append(all.Findings, prefixCluster(cluster, r.Findings)...)
		all.Unchecked = append(all.Unchecked, prefixCluster(cluster, r.Unchecked)...)
	}
	return all
}

// prefixCluster adds the cluster's name to the message of each finding.
func prefixCluster(cluster string, findings []Finding) []Finding {
	if cluster != "" {
		for i := range findings {
			findings[i].Message = "in cluster " + cluster + ", " + findings[i].Message
		}
	}
	return findings
}

// findIn is Find for the nodes of one cluster.
func findIn(ctx context.Context, clients *kube.Clients, nodes []Node) Report {
	scan := newSearch(clients, nodes)
	if services, err := clients.Kube.CoreV1().Services(clients.Namespace).List(ctx, metav1.ListOptions{}); err != nil {
		scan.addUnchecked(UnreadyAddress, "cannot list Services: %v", err)
	} else {
		scan.services = services.Items
	}
	scan.checkDoubleSignSetting(ctx)
	scan.checkPeerAddresses(ctx)
	scan.checkRPCServices()
	var checkedWorkloads []string
	for _, node := range nodes {
		if node.StatefulSet != nil && !slices.Contains(checkedWorkloads, node.workloadName()) {
			checkedWorkloads = append(checkedWorkloads, node.workloadName())
			scan.checkPodManagement(node.StatefulSet)
			scan.checkGitOpsSettings(ctx, node)
		}
	}
	return scan.Report
}

// search is the state of one call of Find.
type search struct {
	Report
	clients    *kube.Clients
	nodes      []Node
	services   []corev1.Service
	configMaps map[string]*corev1.ConfigMap        // a cache, by name
	managers   map[gitOpsOwner]*gitOpsOwnerObject  // a cache
	schemas    map[*gitOpsOwnerKind]*openAPISchema // a cache
}

func newSearch(c *kube.Clients, nodes []Node) *search {
	return &search{
		clients: c, nodes: nodes,
		configMaps: map[string]*corev1.ConfigMap{}, managers: map[gitOpsOwner]*gitOpsOwnerObject{}, schemas: map[*gitOpsOwnerKind]*openAPISchema{},
	}
}

func (s *search) add(f Finding) {
	if !slices.Contains(s.Findings, f) {
		s.Findings = append(s.Findings, f)
	}
}

func (s *search) addUnchecked(kind Kind, format string, args ...any) {
	s.Unchecked = append(s.Unchecked, Finding{Kind: kind, Message: fmt.Sprintf(format, args...)})
}

// workloadName returns the name of the node's workload, for a message.
func (n Node) workloadName() string {
	if n.StatefulSet != nil {
		return workload.SourceWorkload(n.StatefulSet).String()
	}
	return "the workload of pod " + n.NextPod.Name
}
