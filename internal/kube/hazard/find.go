package hazard

import (
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// reasonOutdatedPod means that only a running pod has the hazard, and its pod template does not.
const reasonOutdatedPod diag.Reason = "OutdatedPod"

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

// FirstRestartBlocker returns the first hazard that would keep a halted chain from resuming after a restart of its
// pods. usesLatestPodTemplate is true if the new pods get the latest pod template instead of their current revision. A
// hazard that the latest pod template has already fixed then does not count.
func FirstRestartBlocker(hazards []diag.Finding, usesLatestPodTemplate bool) (diag.Finding, bool) {
	for _, f := range diag.AtLeast(diag.Failed, hazards) {
		if f.Check == diag.DoubleSignHeight && (f.Reason != reasonOutdatedPod || !usesLatestPodTemplate) {
			return f, true
		}
	}
	return diag.Finding{}, false
}

// Find reports the settings that would hinder an upgrade or a recovery of the nodes. It changes nothing. A setting that it
// cannot read, usually for lack of an optional permission, has the severity Unknown.
func Find(ctx context.Context, clients *kube.Clients, nodes []Node) (all []diag.Finding) {
	groups := map[string][]Node{}
	for _, n := range nodes {
		groups[n.Cluster] = append(groups[n.Cluster], n)
	}
	for _, cluster := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, prefixCluster(cluster, findIn(ctx, clients.ForCluster(cluster), groups[cluster]))...)
	}
	return all
}

// prefixCluster adds the cluster's name to the message of each finding.
func prefixCluster(cluster string, findings []diag.Finding) []diag.Finding {
	if cluster != "" {
		for i := range findings {
			findings[i].Message = "in cluster " + cluster + ", " + findings[i].Message
		}
	}
	return findings
}

// findIn is Find for the nodes of one cluster.
func findIn(ctx context.Context, clients *kube.Clients, nodes []Node) []diag.Finding {
	scan := newSearch(clients, nodes)
	if services, err := clients.Kube.CoreV1().Services(clients.Namespace).List(ctx, metav1.ListOptions{}); err != nil {
		scan.addUnchecked(diag.RPCServices, "cannot list Services: %v", err)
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
	return scan.findings
}

// search is the state of one call of Find.
type search struct {
	findings   []diag.Finding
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

// add records a hazard, which is at least a warning.
func (s *search) add(f diag.Finding) {
	f.Severity = max(f.Severity, diag.Warning)
	s.findings = diag.AppendUnique(s.findings, f)
}

func (s *search) addUnchecked(check diag.Check, format string, args ...any) {
	s.findings = append(s.findings, diag.New(check, diag.Unknown, format, args...))
}

// workloadName returns the name of the node's workload, for a message.
func (n Node) workloadName() string {
	if n.StatefulSet != nil {
		return workload.SourceWorkload(n.StatefulSet).String()
	}
	return "the workload of pod " + n.NextPod.Name
}
