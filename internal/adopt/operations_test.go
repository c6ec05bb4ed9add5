package adopt

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// answersOf returns the answers for roll, upgrade and resync, by node.
func answersOf(p *Proposal) map[string]string {
	all, answers := map[string]string{}, map[diag.Severity]string{diag.OK: "yes", diag.Warning: "yes", diag.Failed: "no", diag.Unknown: "unknown"}
	for _, v := range p.Nodes {
		if o := v.Operations; o != nil {
			all[v.Name] = answers[o.Roll.Severity] + "/" + answers[o.Upgrade.Severity] + "/" + answers[o.Resync.Severity]
		}
	}
	return all
}

func TestEachNodeGetsItsOperationsWithoutCRDs(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.clients.Dynamic = nil
	withPod := func(name string, edit func(*corev1.PodSpec)) {
		s.set(name, 1, func(set *appsv1.StatefulSet) { edit(&set.Spec.Template.Spec) })
	}
	checksSignatures := func(p *corev1.PodSpec) {
		p.Containers[0].Args = append(p.Containers[0].Args, "--consensus.double_sign_check_height=10")
	}
	s.set("val", 1)
	s.set("shared", 2)
	s.set("owned", 1, func(set *appsv1.StatefulSet) { set.OwnerReferences = ownedBy("example.test/v1", "ChainNode", "a") })
	withPod("empty", func(p *corev1.PodSpec) { p.Volumes = nil })
	withPod("beside", func(p *corev1.PodSpec) { p.Containers[0].VolumeMounts[0].MountPath = "/other" })
	withPod("userless", func(p *corev1.PodSpec) { p.SecurityContext = nil })
	withPod("checking", checksSignatures)
	s.deployment("recreate", 1, appsv1.RecreateDeploymentStrategyType, nodeTemplate("recreate"))
	s.deployment("rolling", 1, appsv1.RollingUpdateDeploymentStrategyType, nodeTemplate("rolling"))
	s.operatorPod("operated")
	s.pod("bare", nodeTemplate("bare"), nil, nil)

	p, err := s.try(Options{ClustersWithoutCRDs: []string{""}})
	require.NoError(t, err)
	answers, fixes := answersOf(p), map[string]string{}
	for _, v := range p.Nodes {
		fixes[v.Name] = v.Operations.Resync.Advice.String()
	}
	for name, want := range map[string]string{
		"val": "yes/yes/yes .*--allow-pause", "shared-1": "yes/yes/no .*of its own", "owned": "yes/no/no .*ChainNode a", "empty": "no/no/no .*PersistentVolumeClaim",
		"beside": "no/no/no mount the volume", "userless": "yes/yes/yes .*--run-as", "recreate": "yes/yes/yes $", "rolling": "no/no/no .*Recreate",
		"operated": "yes/no/no .*operator's resource", "bare": "no/no/no .*StatefulSet", "checking": "yes/yes/yes $",
	} {
		require.Regexp(t, want, answers[name]+" "+fixes[name], name)
	}

	withPod("val-checking", checksSignatures)
	p, err = s.try(Options{ClustersWithoutCRDs: []string{""}})
	require.NoError(t, err)
	require.Equal(t, "yes/no/yes", answersOf(p)["val"])
}

func TestASecondRunReplacesTheSelectorsOfOlderCRDs(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.set("val-own", 1)
	shared := s.set("val", 2)
	s.deployment("val-deployed", 1, appsv1.RecreateDeploymentStrategyType, nodeTemplate("deployed"))
	s.operatorPod("val-operated-pod")
	partly, err := labels.Parse(appsv1.StatefulSetPodNameLabel + "!=val-1")
	require.NoError(t, err)
	require.Equal(t, "no/no/no", answersOf(s.adopt(Options{Selector: partly}))["val-0"], "its template is also that of a pod that was not queried")
	require.Equal(t, map[string]string{ // the operator's pod prevents every upgrade
		"val-0": "yes/no/no", "val-1": "yes/no/no", "val-own": "yes/no/yes", "val-deployed": "yes/no/yes", "val-operated": "yes/no/no",
	}, answersOf(s.adopt(Options{})))
	require.Empty(t, s.adopt(Options{}).Changes())

	shared.Spec.Replicas = new(int32(3))
	_, err = s.api.AppsV1().StatefulSets("ns").Update(t.Context(), shared, metav1.UpdateOptions{})
	require.NoError(t, err)
	s.replica(shared, 2)
	require.Equal(t, "val-2", roster.LayoutOf(s.adopt(Options{}).Network).PodName(5))
}

func TestAReplacedSelectorKeepsTheURLAndTheSecrets(t *testing.T) {
	t.Parallel()
	n, entry := newNetwork("ns", "net", "net"), v1alpha1.NodeSpec{Name: "alice", Pod: "node-a"}
	n.Spec.Chain.RPC, n.Spec.Workload = "http://{pod}:26657", v1alpha1.WorkloadSpec{Names: []string{"alice"}, Nodes: []v1alpha1.NodeSpec{{Name: "alice", Selector: "app=a"}}}
	next, ok := withEntry(n, 0, entry)
	require.True(t, ok)
	require.Equal(t, census.Endpoint(n, 0), census.Endpoint(next, 0))
	require.Equal(t, "alice-keys", census.SecretName(next, 0))

	n.Spec.Keys.OperatorSecret = "{pod}-operator"
	_, ok = withEntry(n, 0, entry)
	require.False(t, ok)
}

func TestAnAdoptionPausesRollouts(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.set("val", 1, func(set *appsv1.StatefulSet) { set.Annotations = map[string]string{workload.TokenAnnotation: "7"} })
	s.set("sentry", 2)
	s.set("owned", 1, func(set *appsv1.StatefulSet) { set.OwnerReferences = ownedBy("example.test/v1", "ChainNode", "a") })
	require.Contains(t, s.adopt(Options{}).Changes(), "pause the rollouts of val, sentry, so that only roll deploys a new pod template")
	for name, token := range map[string]string{"val": "7", "sentry": "0", "owned": ""} {
		set, err := s.api.AppsV1().StatefulSets("ns").Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		_, restarts := hazard.FindUnpausedRollout(set)
		require.Equal(t, name == "owned", restarts, name)
		require.Equal(t, token, set.Annotations[workload.TokenAnnotation], name)
	}
	require.Empty(t, s.adopt(Options{}).Changes())
}

func TestAutomaticRolloutsAreRecordedAndKept(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.set("val", 1)
	require.Contains(t, s.adopt(Options{AutomaticRollouts: true}).Changes(), "let Kubernetes deploy changed pod templates, without a quorum check")
	again := s.adopt(Options{})
	require.Empty(t, again.Changes())
	require.False(t, again.Network.PausesRollouts())
	set, err := s.api.AppsV1().StatefulSets("ns").Get(t.Context(), "val", metav1.GetOptions{})
	require.NoError(t, err)
	_, restarts := hazard.FindUnpausedRollout(set)
	require.True(t, restarts)
}
