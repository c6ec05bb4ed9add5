package hazard

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// fakeCluster has the objects, and denies the requests named as "VERB RESOURCE".
func fakeCluster(objects []runtime.Object, denied ...string) *kube.Clients {
	typed := fake.NewClientset(objects...)
	typed.PrependReactor("*", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
		for _, request := range denied {
			if request == a.GetVerb()+" "+a.GetResource().Resource {
				return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), "", errors.New("no permission"))
			}
		}
		return false, nil, nil
	})
	return &kube.Clients{Kube: typed, Namespace: "ns"}
}

func parallelSet(t *testing.T, pod string) *appsv1.StatefulSet {
	t.Helper()
	return parse[appsv1.StatefulSet](t, "{metadata: {name: val, namespace: ns}, status: {updateRevision: new}, "+
		"spec: {replicas: 2, serviceName: val, podManagementPolicy: Parallel, template: {spec: "+pod+"}}}")
}

func nodesOf(set *appsv1.StatefulSet) []Node {
	return []Node{NodeOf("val-0", set, nil), NodeOf("val-1", set, nil)}
}

func configMap(name, entry, text string) *corev1.ConfigMap {
	m := &corev1.ConfigMap{Data: map[string]string{entry: text}}
	m.Name, m.Namespace = name, "ns"
	return m
}

const rollcallNodePod = `{containers: [{name: node, command: [/rollcall/rollcall-node, run], volumeMounts: [{name: s, mountPath: /settings}]}], ` +
	`volumes: [{name: s, configMap: {name: chain-settings}}, {name: g, configMap: {name: chain-genesis}}]}`

func TestDoubleSignCheckHeightIsFoundWhereverItIsVisible(t *testing.T) {
	t.Parallel()
	const mounts = "volumes: [{name: c, configMap: {name: cfg}}]"
	const entry, container = "of ConfigMap cfg", "container node of StatefulSet val"
	for name, c := range map[string]struct{ pod, entry, text, where string }{
		"flag":              {pod: `containers: [{name: node, args: [start, --consensus.double_sign_check_height=10]}]`, where: container},
		"flag and value":    {pod: `containers: [{name: node, args: [--consensus.double_sign_check_height, "10"]}]`, where: container},
		"flag and variable": {pod: `containers: [{name: node, args: ["--consensus.double_sign_check_height=$(H)"], env: [{name: H, value: "10"}]}]`, where: container},
		"variable":          {pod: `containers: [{name: node, env: [{name: GAIAD_CONSENSUS_DOUBLE_SIGN_CHECK_HEIGHT, value: "10"}]}]`, where: container},
		"init script": {
			pod:   `containers: [{name: node}], initContainers: [{name: init, args: ["sed -i 's/double_sign_check_height = 0/double_sign_check_height = 10/' f"]}]`,
			where: "container init",
		},
		"script that resets it": {pod: `containers: [{name: node, args: ["sed -i 's/double_sign_check_height = 10/double_sign_check_height = 0/' f"]}]`},
		"file":                  {"containers: [{name: node}], " + mounts, "config.toml", "[consensus]\ndouble_sign_check_height = 10 # blocks\n", entry},
		"envFrom":               {"containers: [{name: node, envFrom: [{configMapRef: {name: cfg}}]}]", "D_CONSENSUS_DOUBLE_SIGN_CHECK_HEIGHT", "10", entry},
		"default":               {"containers: [{name: node}], " + mounts, "config.toml", "#double_sign_check_height = 10\ndouble_sign_check_height = 0\n", ""},
		"overridden file":       {"containers: [{name: node, args: [--consensus.double_sign_check_height=0]}], " + mounts, "config.toml", "double_sign_check_height = 10", ""},
		"unused ConfigMap":      {"containers: [{name: node}]", "config.toml", "double_sign_check_height = 10", ""},
	} {
		r := Find(t.Context(), fakeCluster([]runtime.Object{configMap("cfg", c.entry, c.text)}), nodesOf(parallelSet(t, "{"+c.pod+"}")))
		f, blocks := FirstRestartBlocker(r, true)
		require.Equal(t, c.where != "", blocks, name)
		require.Contains(t, f.Message, c.where, name)
		require.LessOrEqual(t, len(certain(r)), 1, name)
		require.Empty(t, unchecked(r), name)
	}
}

func TestARunNeedsNoNewPermissionForChainSettings(t *testing.T) {
	t.Parallel()
	settings := []runtime.Object{configMap("chain-settings", "config.toml", "consensus.double_sign_check_height = 10")}
	nodes := nodesOf(parallelSet(t, rollcallNodePod))
	f, blocks := FirstRestartBlocker(Find(t.Context(), fakeCluster(settings, "get configmaps", "list services"), nodes), false)
	require.True(t, blocks)
	require.Contains(t, f.Advice.String(), "kubectl -n ns edit configmap chain-settings")

	r := Find(t.Context(), fakeCluster(settings, "get configmaps", "patch configmaps"), nodes)
	require.Empty(t, certain(r))
	require.Len(t, unchecked(r), 1)
	require.Contains(t, unchecked(r)[0].Message, "cannot read ConfigMap chain-settings")
}

func TestASettingOfAnOlderRevisionBlocksOnlyThatRevision(t *testing.T) {
	t.Parallel()
	set := parallelSet(t, "{containers: [{name: node}]}")
	pod := parse[corev1.Pod](t, "{metadata: {name: val-0, namespace: ns, labels: {controller-revision-hash: old}}, "+
		"spec: {containers: [{name: node, args: [--consensus.double_sign_check_height=10]}]}}")
	n := &v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{Workload: v1alpha1.WorkloadSpec{StatefulSet: "val"}}}
	units := &workload.NodeStates{Layout: roster.LayoutOf(n), SharedStatefulSet: set, ByOrdinal: map[int]workload.NodeState{
		0: {ExpectsPod: true, IsOutdated: true, Pod: &corev1.Pod{ObjectMeta: pod.ObjectMeta}}, 1: {ExpectsPod: true},
	}}
	r, err := FindInNetwork(t.Context(), fakeCluster([]runtime.Object{pod}), n, units)
	require.NoError(t, err)
	_, blocks := FirstRestartBlocker(r, false)
	require.True(t, blocks)
	_, blocks = FirstRestartBlocker(r, true)
	require.False(t, blocks)
}

func TestPeersByPodName(t *testing.T) {
	t.Parallel()
	services := []runtime.Object{
		parse[corev1.Service](t, "{metadata: {name: val, namespace: ns}, spec: {clusterIP: None}}"),
		parse[corev1.Service](t, "{metadata: {name: val-1-p2p, namespace: ns}, spec: {clusterIP: 10.0.0.1}}"),
	}
	for host, want := range map[string]bool{
		"val-1.val.ns.svc.cluster.local": true, "val-$i.val.$NS": true, "val-1.val": true, "val": true,
		"val-1-p2p": false, "val-1-p2p.ns.svc": false, "val.example.com": false, "10.0.0.1": false,
	} {
		for command, handled := range map[string]bool{"sh": false, "rollcall-node": true} {
			nodes := nodesOf(parallelSet(t, `{containers: [{name: node, command: [`+command+`], env: [{name: PEERS, value: "ab12@`+host+`:26656"}]}]}`))
			for text, c := range map[string]*kube.Clients{
				"are pod DNS names.*for pod in val-0 val-1; do kubectl -n ns expose pod": fakeCluster(services),
				"may be pod DNS names.*kubectl rollcall doctor$":                         fakeCluster(services, "list services"),
			} {
				r := Find(t.Context(), c, nodes)
				if require.Equal(t, want && !handled, len(certain(r)) == 1, "%s with %s", host, command); len(certain(r)) == 1 {
					require.Regexp(t, text, certain(r)[0].Message+certain(r)[0].Advice.String())
				}
			}
		}
	}
}

func TestAnRPCServiceMustPublishUnreadyPods(t *testing.T) {
	t.Parallel()
	for publishes, want := range map[string]int{"false": 1, "true": 0} {
		service := parse[corev1.Service](t, "{metadata: {name: val, namespace: ns}, spec: {selector: {a: b}, publishNotReadyAddresses: "+publishes+"}}")
		for _, rpc := range []string{"http://val-0.val.ns:26657", "http://val.ns:26657"} {
			nodes := nodesOf(parallelSet(t, "{containers: [{name: node}]}"))
			nodes[0].RPC = rpc
			require.Len(t, certain(Find(t.Context(), fakeCluster([]runtime.Object{service}), nodes)), want, rpc)
		}
	}
}

func TestOrderedReadyIsAHazardForSeveralPods(t *testing.T) {
	t.Parallel()
	set := parallelSet(t, "{containers: [{name: node}]}")
	set.Spec.PodManagementPolicy = appsv1.OrderedReadyPodManagement
	found := certain(Find(t.Context(), fakeCluster(nil), nodesOf(set)))
	require.Len(t, found, 1)
	require.Equal(t, diag.PodManagement, found[0].Check)
	require.NotContains(t, found[0].Advice.String(), "roll")
	set.Status.Replicas = 2
	require.Contains(t, ParallelPolicyAdvice(set).String(), "deploy the staged pod template")
	set.Spec.Replicas = new(int32(1))
	require.Empty(t, certain(Find(t.Context(), fakeCluster(nil), nodesOf(set))))
}

func certain(found []diag.Finding) []diag.Finding { return diag.AtLeast(diag.Warning, found) }

func unchecked(found []diag.Finding) []diag.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f diag.Finding) bool { return f.Severity != diag.Unknown })
}
