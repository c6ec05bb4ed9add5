//go:build e2e

package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Each validator is a Helm release with a StatefulSet. The releases cover both versions of Helm with
// both update strategies.
func adoptHelmReleases(t *testing.T, s *adoptSite) {
	releases := []struct{ name, helm, strategy, secret string }{
		{"alice", adoptHelm3, "RollingUpdate", "alice-keys"},
		{"bob", adoptHelm4, "RollingUpdate", "bob-keys"},
		{"carol", adoptHelm3, "OnDelete", "carol-keys"},
		{"dave", adoptHelm4, "OnDelete", "migrated-2024"},
	}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases("alice", "bob", "carol", "dave"), accounts: 5})
	deployAll := func(revision string) {
		for _, r := range releases {
			s.deploy(t, r.helm, r.name, "keys="+r.secret, "updateStrategy="+r.strategy, "podAnnotations.revision="+revision)
		}
	}
	for i, r := range releases {
		s.createSecret(t, r.secret, keys[i].files())
	}
	deployAll("first")
	s.installRollcall(t, adoptHelm4, true)
	s.awaitNodes(t, 4)

	out := s.adopt(t)
	require.Contains(t, out, "pause the rollouts of alice-chaind, bob-chaind")
	spec := s.resource(t).Spec
	require.Equal(t, v1alpha1.WorkloadSpec{
		StatefulSet: "{name}-chaind", Names: []string{"alice", "bob", "carol", "dave"}, Nodes: []v1alpha1.NodeSpec{{Name: "dave", Secret: "migrated-2024"}},
	}, spec.Workload)
	require.Equal(t, "100000000uadopt", spec.Stake.Amount)
	s.rollcall(t, "verify")

	pods := s.podUIDs(t)
	s.rollcall(t, "roll")
	s.requireAllRestarted(t, pods)

	pods = s.podUIDs(t)
	deployAll("second")
	s.awaitHealthy(t)
	require.Equal(t, pods, s.podUIDs(t), "pods after helm upgrade")
	s.rollcall(t, "roll", "--without-argo")
	for _, p := range s.listPods(t, validatorSelector) {
		require.Equal(t, "second", p.Annotations["revision"], "pod %s", p.Name)
	}

	// The new release sorts before the others, and is a candidate only once it is named.
	s.createSecret(t, "adam-keys", keys[4].files())
	s.deploy(t, adoptHelm3, "adam", "keys=adam-keys", "updateStrategy=OnDelete")
	s.awaitNodes(t, 5)
	before := s.resource(t)
	require.Contains(t, s.adopt(t, "--no-followers"), "Nothing to add")
	require.Equal(t, before.Generation, s.resource(t).Generation)
	require.Regexp(t, `adam +follower`, s.adopt(t))

	require.Contains(t, s.run(t, fault.Refused, "adopt", "--yes", "--spare=adam", s.operatorKey(t, "adam", keys[0])), "has another consensus key")
	s.adopt(t, "--spare=adam", s.operatorKey(t, "adam", keys[4]))
	before.Spec.Workload.Names = append(before.Spec.Workload.Names, "adam")
	require.Equal(t, before.Spec, s.resource(t).Spec)

	s.rollcall(t, "scale", "5", "--without-argo")
	require.Contains(t, s.validatorSet(t), keys[4].address(t))
	require.EqualValues(t, 1, s.transactions(t))
	s.rollcall(t, "doctor")
}

// One Helm release runs all validators in one StatefulSet.
func adoptSharedStatefulSet(t *testing.T, s *adoptSite) {
	var peers []map[string]string
	for i := range 4 {
		peers = append(peers, map[string]string{appsv1.StatefulSetPodNameLabel: fmt.Sprint("nodes-", i)})
	}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: peers, accounts: 6})
	for i, k := range keys {
		s.createSecret(t, fmt.Sprint("signing-", i), k.files())
	}
	s.deploy(t, adoptHelm4, "nodes", "replicas=4")
	s.installRollcall(t, adoptHelm3, false)
	s.awaitNodes(t, 4)

	require.Contains(t, s.adopt(t), "pause the rollouts of nodes")
	spec := s.resource(t).Spec
	require.Equal(t, v1alpha1.WorkloadSpec{StatefulSet: "nodes"}, spec.Workload)
	require.Equal(t, "signing-{ordinal}", spec.Keys.Secret)
	s.rollcall(t, "verify")

	pods := s.podUIDs(t)
	s.rollcall(t, "roll")
	s.requireAllRestarted(t, pods)

	require.Contains(t, s.run(t, fault.Config, "scale", "5"), "above the limit of 4", "no spare was named")
	require.Contains(t, s.run(t, fault.Config, "adopt", "--yes", "--spare=nodes-5"), "add --spare nodes-4")
	s.adopt(t, "--spare=nodes-4", s.operatorKey(t, "nodes-4", keys[4]))
	s.rollcall(t, "scale", "5")
	require.Contains(t, s.validatorSet(t), keys[4].address(t))
	require.EqualValues(t, 1, s.transactions(t))

	pods = s.podUIDs(t)
	s.deploy(t, adoptHelm4, "nodes", "replicas=5", "podAnnotations.revision=second")
	s.awaitHealthy(t)
	require.Equal(t, pods, s.podUIDs(t), "pods after helm upgrade")
	s.rollcall(t, "roll", "nodes-4")
	pod, err := s.kube.CoreV1().Pods(s.namespace).Get(t.Context(), "nodes-4", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, "second", pod.Annotations["revision"])
}
