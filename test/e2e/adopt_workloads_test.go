//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// actAsOperator gives the validators' pods a controller, and recreates each under its name while the test waits.
func (s *adoptSite) actAsOperator(t *testing.T) {
	t.Helper()
	// The garbage collector keeps an object whose owner has an unknown kind.
	const owner = `{"metadata":{"ownerReferences":[{"apiVersion":"example.test/v1","kind":"ChainNode","name":%q,"uid":"owner-%s","controller":true}]}}`
	for _, p := range s.listPods(t, validatorSelector) {
		s.kubectl(t, "patch", "pod", p.Name, "-p", fmt.Sprintf(owner, p.Labels["app.kubernetes.io/instance"], p.UID))
	}
	desired := s.listPods(t, validatorSelector)
	s.onPoll = func() {
		existing := s.listPods(t, validatorSelector)
		for _, p := range desired {
			if !slices.ContainsFunc(existing, func(e corev1.Pod) bool { return e.Name == p.Name }) {
				next := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: p.Name, Labels: p.Labels, OwnerReferences: p.OwnerReferences}, Spec: p.Spec}
				_, err := s.kube.CoreV1().Pods(s.namespace).Create(t.Context(), next, metav1.CreateOptions{})
				require.NoError(t, err)
			}
		}
	}
}

func adoptOperatorsPods(t *testing.T, s *adoptSite) {
	names := []string{"alice", "bob", "carol", "dave"}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: adoptReleases(names...), accounts: 4})
	for i, name := range names {
		s.createSecret(t, name+"-keys", keys[i].files())
		s.deploy(t, adoptHelm4, name, "keys="+name+"-keys")
	}
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, 4)
	s.actAsOperator(t)
	defer func() { s.onPoll = nil }()
	s.adopt(t)
	first := s.resource(t).Spec.Workload.Nodes[0]
	require.Equal(t, "alice-node", first.Pod)

	pods := s.podUIDs(t)
	for _, args := range [][]string{{"upgrade", chainImage}, {"resync", first.Name, "--yes"}, {"rotate", first.Name}, {"recover", "--yes"}} {
		require.Contains(t, s.run(t, fault.Refused, args...), "Rollcall can only restart")
	}
	require.Equal(t, pods, s.podUIDs(t))

	s.rollcall(t, "roll")
	s.requireAllRestarted(t, pods)
	s.awaitReady(t, metav1.ConditionTrue)
}

// One validator has its own StatefulSet, and three share another.
func adoptSharedSets(t *testing.T, s *adoptSite) {
	var peers []map[string]string
	for i := range 3 {
		peers = append(peers, map[string]string{appsv1.StatefulSetPodNameLabel: fmt.Sprint("nodes-", i)})
	}
	keys := s.createChain(t, adoptChain{configMap: "chain", id: s.namespace, peers: append(peers, adoptReleases("primary")...), accounts: 4})
	for i, k := range keys {
		s.createSecret(t, fmt.Sprint("signing-", i), k.files())
	}
	s.deploy(t, adoptHelm4, "nodes", "replicas=3", "secrets=3")
	s.withChart(t, "release").deploy(t, adoptHelm3, "primary", "keys=signing-3")
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, 4)
	s.adopt(t)

	pods := s.podUIDs(t)
	s.rollcall(t, "roll")
	s.requireAllRestarted(t, pods)

	pods = s.podUIDs(t)
	s.deploy(t, adoptHelm4, "nodes", "replicas=3", "secrets=3", "podAnnotations.revision=second")
	s.rollcall(t, "roll")
	for _, p := range s.listPods(t, validatorSelector) {
		shared := strings.HasPrefix(p.Name, "nodes-")
		require.Equal(t, shared, p.Annotations["revision"] == "second", "whether pod %s has the template", p.Name)
		require.Equal(t, shared, p.UID != pods[p.Name], "whether pod %s was replaced", p.Name)
	}
	s.awaitReady(t, metav1.ConditionTrue)
}
