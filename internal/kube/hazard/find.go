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

// Kind is a class of hazards to upgrades and recoveries. Its value is the name of doctor's check.
type Kind string

// The kinds that Find reports.
const (
	// DoubleSignCheck is certain to keep a restarted validator of a halted chain from starting.
	DoubleSignCheck Kind = "double_sign_check_height"
	OrderedReady    Kind = "pod management"
	PeersByPodName  Kind = "peer addresses"
	UnreadyAddress  Kind = "RPC Services"
	SelfHeal        Kind = "GitOps self-heal"
	// HealthChecks is reported by Results.
	HealthChecks Kind = "GitOps results"
)

// Node describes a chain node and the workload that runs it.
type Node struct {
	// Pod is the pod that the workload creates next. It needs a name, annotations and a complete spec.
	Pod *corev1.Pod
	// Running is the existing pod if its revision is an older one; otherwise nil.
	Running *corev1.Pod
	// Set is a StatefulSet or the view of a Deployment; nil for a workload of another kind.
	Set *appsv1.StatefulSet
	// RPC is the URL at which runs reach the node; empty if it needs no check.
	RPC string
	// Cluster is the member that runs the node; empty for the cluster of the clients.
	Cluster string
	// Follower is true for a node that never signs.
	Follower bool
}

// Report is the result of Find.
type Report struct {
	Findings []Finding
	// Unchecked lists what could not be read, usually for lack of an optional permission. Its
	// entries have no fix.
	Unchecked []Finding
}

// Blocking returns the first hazard that would keep a halted chain from resuming after a restart of its pods.
// withTemplate is true if the new pods get the latest pod template instead of their current revision.
func (r Report) Blocking(withTemplate bool) (Finding, bool) {
	for _, f := range r.Findings {
		if f.Kind == DoubleSignCheck && !(f.Staged && withTemplate) {
			return f, true
		}
	}
	return Finding{}, false
}

// Find reports the settings that would hinder an upgrade or a recovery of the nodes. It changes nothing.
func Find(ctx context.Context, c *kube.Clients, nodes []Node) (all Report) {
	groups := map[string][]Node{}
	for _, n := range nodes {
		groups[n.Cluster] = append(groups[n.Cluster], n)
	}
	for _, cluster := range slices.Sorted(maps.Keys(groups)) {
		r := findIn(ctx, c.In(cluster), groups[cluster])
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
func findIn(ctx context.Context, c *kube.Clients, nodes []Node) Report {
	s := newSearch(c, nodes)
	if l, err := c.Kube.CoreV1().Services(c.Namespace).List(ctx, metav1.ListOptions{}); err != nil {
		s.unchecked(UnreadyAddress, "cannot list Services: %v", err)
	} else {
		s.services = l.Items
	}
	s.doubleSignCheck(ctx)
	s.peers(ctx)
	s.unreadyAddresses()
	var sets []string
	for _, n := range nodes {
		if n.Set != nil && !slices.Contains(sets, n.workload()) {
			sets = append(sets, n.workload())
			s.podManagement(n.Set)
			s.gitOps(ctx, n)
		}
	}
	s.guard(ctx)
	return s.Report
}

// search is the state of one call of Find.
type search struct {
	Report
	clients     *kube.Clients
	nodes       []Node
	services    []corev1.Service
	configMaps  map[string]*corev1.ConfigMap    // a cache, by name
	managers    map[manager]*managerObject      // a cache
	schemas     map[*managerKind]*openAPISchema // a cache
	needsGuard  bool                            // a GitOps tool applies a StatefulSet
	resetsCount bool                            // that tool may restore an earlier replica count
}

func newSearch(c *kube.Clients, nodes []Node) *search {
	return &search{
		clients: c, nodes: nodes,
		configMaps: map[string]*corev1.ConfigMap{}, managers: map[manager]*managerObject{}, schemas: map[*managerKind]*openAPISchema{},
	}
}

func (s *search) add(f Finding) {
	if !slices.Contains(s.Findings, f) {
		s.Findings = append(s.Findings, f)
	}
}

func (s *search) unchecked(kind Kind, format string, args ...any) {
	s.Unchecked = append(s.Unchecked, Finding{Kind: kind, Message: fmt.Sprintf(format, args...)})
}

// workload returns the name of the node's workload, for a message.
func (n Node) workload() string {
	if n.Set != nil {
		return workload.Of(n.Set).String()
	}
	return "the workload of pod " + n.Pod.Name
}
