package needs

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// fakeSite has three validators with a StatefulSet each, on a fake API server. Each lists all three as its peers.
func fakeSite(t *testing.T) (restartcheck.Checker, *fake.Clientset) {
	t.Helper()
	vnet := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Namespace: "net"}}
	vnet.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a", "b", "c"}}
	vnet.Spec.Keys.Secret, vnet.Spec.Chain.RPC = "{name}-keys", "http://{name}-rpc:26657"
	client, states := fake.NewClientset(), &workload.NodeStates{Layout: roster.LayoutOf(vnet), ByOrdinal: map[int]workload.NodeState{}}
	for ordinal, name := range vnet.Spec.Workload.Names {
		labels := map[string]string{"app": name}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name + "-0", GenerateName: name + "-", Namespace: "net", Labels: labels}}
		pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + name}}}}
		revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: name + "-1", Namespace: "net"}}
		revision.Data.Raw = []byte(`{"spec":{"template":{"spec":{"containers":[{"name":"node","env":[{"name":"PEERS","value":"1@a:26656,2@b:26656,3@c:26656"}],
			"envFrom":[{"configMapRef":{"name":"shared"}},{"secretRef":{"name":"extra","optional":true}}]}]}}}}`)
		objects := []runtime.Object{pod, revision}
		for _, suffix := range []string{"", "-rpc", "-metrics"} {
			objects = append(objects, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name + suffix, Namespace: "net"}, Spec: corev1.ServiceSpec{Selector: labels}})
		}
		for _, object := range objects {
			require.NoError(t, client.Tracker().Add(object))
		}
		states.ByOrdinal[ordinal] = workload.NodeState{Pod: pod, PodRevision: revision.Name, NextPodRevision: revision.Name, TemplateRevision: "staged"}
		vnet.Status.Roster = append(vnet.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(ordinal), State: "Bonded", Power: 1})
	}
	return restartcheck.Checker{Clients: &kube.Clients{Kube: client, Namespace: "net"}, Network: vnet, NodeStates: states, Cache: &restartcheck.Cache{}}, client
}

func observe(t *testing.T, checker restartcheck.Checker) *v1alpha1.Needs {
	t.Helper()
	needs, _, err := Observe(t.Context(), checker, nil)
	require.NoError(t, err)
	return needs
}

func TestWhatAValidatorNeeds(t *testing.T) {
	t.Parallel()
	for state, want := range map[v1alpha1.BondState][]string{
		"Bonded": {"pvc/data-c", "secret/c-keys", "svc/c", "svc/c-rpc"}, "Jailed": {"secret/c-keys"}, "Unstaking": nil, "Elsewhere": nil,
	} {
		checker, _ := fakeSite(t)
		checker.Network.Status.Roster[2] = v1alpha1.RosterEntry{Ordinal: 2, State: state}
		nodes := slices.Concat(observe(t, checker).Nodes, []v1alpha1.NodeNeeds{{}})
		require.Equal(t, []string{"cm/shared", "pvc/data-a", "secret/a-keys", "svc/a", "svc/a-rpc"}, nodes[0].Objects, state)
		require.Equal(t, want, nodes[2].Objects, state)
	}
}

func TestAFailedReadReleasesNothing(t *testing.T) {
	t.Parallel()
	for _, resource := range []string{"services", "controllerrevisions"} {
		checker, client := fakeSite(t)
		checker.Network.Status.Needs = observe(t, checker)
		checker.Cache = &restartcheck.Cache{}
		client.PrependReactor("*", resource, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("timeout") })
		needs, _, err := Observe(t.Context(), checker, nil)
		require.Error(t, err)
		require.Equal(t, checker.Network.Status.Needs, needs, resource)
	}
}

func TestAnOrphanedPodStillCounts(t *testing.T) {
	t.Parallel()
	checker, client := fakeSite(t)
	checker.NodeStates.ByOrdinal[1], checker.NodeStates.ByOrdinal[2] = workload.NodeState{}, workload.NodeState{} // their StatefulSets are deleted
	require.NoError(t, client.CoreV1().Pods("net").Delete(t.Context(), "c-0", metav1.DeleteOptions{}))
	require.Equal(t, []string{"statefulset/c"}, observe(t, checker).WorkloadsWithoutPods)
}

func TestADeletedWorkloadKeepsItsNeeds(t *testing.T) {
	t.Parallel()
	checker, _ := fakeSite(t)
	checker.Network.Status.Needs = observe(t, checker)
	checker.NodeStates.ByOrdinal[0] = workload.NodeState{}
	require.Subset(t, observe(t, checker).Nodes[0].Objects, []string{"pvc/data-a", "secret/a-keys", "svc/a", "svc/a-rpc"})
}

func TestAnOperatorManagesTheObjectsOfItsNode(t *testing.T) {
	t.Parallel()
	checker, _ := fakeSite(t)
	state := checker.NodeStates.ByOrdinal[2]
	state.Controller = "ChainNode c"
	checker.NodeStates.ByOrdinal[2] = state
	needs := observe(t, checker)
	require.Equal(t, []string{"statefulset/c"}, needs.OperatedWorkloads)
	require.Equal(t, []string{"secret/c-keys"}, needs.Nodes[2].Objects)
}
