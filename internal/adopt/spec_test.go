package adopt

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// namespace is a hand-made inventory, with what the nodes and the chain would have answered.
type namespace struct {
	inventory
	staked  map[string]bool   // by pod
	secrets map[string]string // by pod
}

func newNamespace() *namespace {
	return &namespace{inventory: inventory{namespace: "ns"}, staked: map[string]bool{}, secrets: map[string]string{}}
}

func (ns *namespace) addPod(name string, labels map[string]string, secret string, staked bool) *corev1.Pod {
	ns.pods = append(ns.pods, corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels},
		Spec:       corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}}}},
	})
	ns.staked[name], ns.secrets[name] = staked, secret
	return &ns.pods[len(ns.pods)-1]
}

// addSet adds a StatefulSet with a pod for each entry of staked. secret is a format for the ordinal.
func (ns *namespace) addSet(name, release, secret string, staked ...bool) {
	set := appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), Annotations: map[string]string{releaseAnnotation: release}}}
	set.Spec.Replicas, set.Spec.ServiceName, set.Spec.Template.Labels = new(int32(len(staked))), name, map[string]string{"app": name}
	for i, has := range staked {
		own, podName := secret, fmt.Sprint(name, "-", i)
		if len(staked) > 1 {
			own = fmt.Sprintf(secret, i)
		}
		p := ns.addPod(podName, map[string]string{"app": name, appsv1.StatefulSetPodNameLabel: podName}, own, has)
		p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
		p.Spec.Hostname, p.Spec.Subdomain = podName, name
	}
	ns.sets = append(ns.sets, set)
}

func (ns *namespace) addService(name, app string, port int32, edit ...func(*corev1.ServiceSpec)) {
	s := corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.ServiceSpec{
		PublishNotReadyAddresses: true,
		Type:                     corev1.ServiceTypeClusterIP, Selector: map[string]string{"app": app}, Ports: []corev1.ServicePort{{Port: port, TargetPort: intstr.FromInt32(defaultRPCPort)}},
	}}
	for _, e := range edit {
		e(&s.Spec)
	}
	ns.services = append(ns.services, s)
}

func withoutClusterIP(s *corev1.ServiceSpec) { s.ClusterIP = corev1.ClusterIPNone }

// addRelease adds a validator whose objects are named after its release.
func (ns *namespace) addRelease(name string, staked bool) {
	ns.addSet(name+"-chaind", name, name+"-keys", staked)
	ns.addService(name+"-chaind", name+"-chaind", defaultRPCPort)
}

// describe runs the stages that need no cluster. existing lists the nodes that are in its spec.
func (ns *namespace) describe(t *testing.T, existing *v1alpha1.ValidatorNetwork, spares ...string) (*adoption, error) {
	t.Helper()
	a := &adoption{Options: Options{Network: "net", Spares: spares}, inventory: &ns.inventory, existing: existing, network: newNetwork("ns", "net", "net")}
	for i := range ns.pods {
		v := &node{pod: &ns.pods[i], port: defaultRPCPort, key: bytes.Repeat([]byte{byte(i)}, 32), stakingRecord: chain.StakingRecord{Status: chain.Unstaked}}
		v.status.Address = keys.Address(v.key)
		if ns.staked[v.pod.Name] {
			v.stakingRecord.Status = chain.Bonded
		}
		if secret := ns.secrets[v.pod.Name]; secret != "" {
			v.keySource = keySource{secret: secret, entry: a.network.Spec.Keys.ConsensusEntry}
		}
		a.nodes = append(a.nodes, v)
	}
	a.identifyWorkloads()
	if existing != nil {
		a.network = existing.DeepCopy()
		for _, name := range existing.Spec.Workload.Names {
			a.nodeNamed(name).role = ExistingValidator
		}
	}
	if err := a.assignRoles(t.Context()); err != nil {
		return nil, err
	}
	return a, a.writeValidators(t.Context())
}

func TestReleasesGetTemplatesAndOnlyExceptionsGetEntries(t *testing.T) {
	t.Parallel()
	ns := newNamespace()
	ns.addRelease("node-10", true)
	ns.addRelease("node-9", true)
	ns.addRelease("adam", false)
	ns.addRelease("rpc", false)
	ns.addSet("legacy", "old", "imported", true)
	ns.addService("public", "legacy", 443, func(s *corev1.ServiceSpec) { s.Type = corev1.ServiceTypeLoadBalancer })
	ns.addService("internal", "legacy", 80)

	a, err := ns.describe(t, nil, "adam")
	require.NoError(t, err)
	spec := a.network.Spec
	require.Equal(t, v1alpha1.WorkloadSpec{
		StatefulSet: "{name}-chaind", Names: []string{"node-9", "node-10", "old", "adam"},
		Nodes: []v1alpha1.NodeSpec{{Name: "old", StatefulSet: "legacy", RPC: "http://internal.{namespace}:80", PodPort: defaultRPCPort, Secret: "imported"}},
	}, spec.Workload)
	require.Equal(t, "http://{name}-chaind.{namespace}:26657", spec.Chain.RPC)
	require.Equal(t, "{name}-keys", spec.Keys.Secret)
	require.Equal(t, v1alpha1.SafetySpec{MinValidators: 3, MaxValidators: 16, FaultBudget: new(int32(0))}, spec.Safety)
	require.EqualValues(t, 3, spec.Validators)
	require.Empty(t, a.newServices)
}

func TestAServiceThatOmitsUnreadyPodsIsNotUsed(t *testing.T) {
	t.Parallel()
	onlyReady := func(s *corev1.ServiceSpec) { s.PublishNotReadyAddresses = false }
	own, shared := newNamespace(), newNamespace()
	own.addSet("alice", "alice", "keys", true)
	own.addService("alice", "alice", defaultRPCPort, onlyReady)
	shared.addSet("node", "chain", "keys-%d", true, true)
	shared.addService("node", "node", defaultRPCPort, withoutClusterIP, onlyReady)
	for ns, rpc := range map[*namespace]string{own: "http://rollcall-rpc-{name}.{namespace}:26657", shared: "http://rollcall-rpc-{pod}.{namespace}:26657"} {
		a, err := ns.describe(t, nil)
		require.NoError(t, err)
		require.Equal(t, rpc, a.network.Spec.Chain.RPC)
		require.Len(t, a.newServices, len(ns.pods))
	}
}

func TestTheRoleReadsTheSettingsOfTheNodes(t *testing.T) {
	t.Parallel()
	ns := newNamespace()
	ns.addRelease("alice", true)
	ns.sets[0].Spec.Template.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{
		ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "alice-config"}},
	}}}
	a, err := ns.describe(t, nil)
	require.NoError(t, err)
	require.Contains(t, a.proposal().grant.Role.Rules,
		rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"configmaps", "persistentvolumeclaims", "serviceaccounts"}, Verbs: []string{"get"}})
}

func TestAStatefulSetWithoutAPersistentVolumeIsOnlyWatched(t *testing.T) {
	t.Parallel()
	ns := newNamespace()
	ns.addRelease("alice", true)
	ns.pods[0].Spec.Volumes = nil
	a, err := ns.describe(t, nil)
	require.NoError(t, err)
	require.Error(t, a.layout().RequireRestartable(0))
}

func TestBarePodsGetStableSelectorsAndServices(t *testing.T) {
	t.Parallel()
	ns := newNamespace()
	for _, name := range []string{"alice", "bob"} {
		ns.addPod(name, map[string]string{"app": "chain", "chain-node": name, "syncing": "false", "version": "v1"}, "", true)
	}
	ns.addService("all", "chain", defaultRPCPort)
	a, err := ns.describe(t, nil)
	require.NoError(t, err)
	order := a.layout()
	require.Equal(t, "app=chain,chain-node=bob", order.NodeSpec(1).Selector)
	require.Equal(t, a.nodes[1].key, order.PublicKey(1))
	require.Equal(t, "http://rollcall-rpc-{name}.{namespace}:26657", a.network.Spec.Chain.RPC)
	require.Len(t, a.newServices, 2)
	require.Equal(t, map[string]string{"app": "chain", "chain-node": "bob"}, a.newServices[1].Spec.Selector)

	delete(ns.pods[1].Labels, "chain-node")
	_, err = ns.describe(t, nil)
	require.ErrorContains(t, err, "no stable labels select only pod bob")
}

func TestASharedStatefulSet(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		staked, spares  []string
		retired         []string
		count, limit    int32
		refusal         string
		refusalWithCode fault.Code
	}{
		"has no candidate unless one is named":    {staked: []string{"0", "1", "2"}, count: 3, limit: 3},
		"retires the pods without a stake":        {staked: []string{"1"}, retired: []string{"node-0", "node-2"}, count: 1, limit: 1},
		"admits running and future spares":        {staked: []string{"0", "1"}, spares: []string{"node-3", "node-2"}, count: 2, limit: 4},
		"refuses a spare before a validator":      {staked: []string{"0", "2"}, spares: []string{"node-1"}, refusal: "reinstate node-1", refusalWithCode: fault.Refused},
		"refuses a spare behind an unnamed pod":   {staked: []string{"0", "1", "2"}, spares: []string{"node-4"}, refusal: "add --spare node-3", refusalWithCode: fault.Config},
		"refuses a spare of another name":         {staked: []string{"0"}, spares: []string{"erin"}, refusal: "node-0, node-1, node-2", refusalWithCode: fault.Config},
		"is not adopted if no node has any stake": {refusal: "no validator to adopt", refusalWithCode: fault.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ns := newNamespace()
			ns.addSet("node", "chain", "keys-%d", false, false, false)
			ns.addService("node", "node", defaultRPCPort, withoutClusterIP)
			for _, ordinal := range c.staked {
				ns.staked["node-"+ordinal] = true
			}
			a, err := ns.describe(t, nil, c.spares...)
			if require.Equal(t, c.refusalWithCode, fault.CodeOf(err), "%v", err); err != nil {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			spec := a.network.Spec
			require.Equal(t, v1alpha1.WorkloadSpec{StatefulSet: "node"}, spec.Workload)
			require.Equal(t, "http://{pod}.node.{namespace}:26657", spec.Chain.RPC)
			require.Equal(t, "keys-{ordinal}", spec.Keys.Secret)
			require.Equal(t, c.retired, spec.Retired)
			require.Equal(t, []int32{c.count, c.limit}, []int32{spec.Validators, spec.Safety.MaxValidators})
		})
	}
}

func TestASecondRun(t *testing.T) {
	t.Parallel()
	first := func(t *testing.T) (*namespace, *v1alpha1.ValidatorNetwork) {
		t.Helper()
		ns := newNamespace()
		ns.addRelease("bob", true)
		ns.addRelease("erin", false)
		a, err := ns.describe(t, nil, "erin")
		require.NoError(t, err)
		a.network.Status = v1alpha1.ValidatorNetworkStatus{Wanted: 1, Members: []string{"bob"}}
		return ns, a.network
	}
	t.Run("changes nothing without a new validator", func(t *testing.T) {
		t.Parallel()
		ns, n := first(t)
		ns.addRelease("sentry", false)
		a, err := ns.describe(t, n, "erin")
		require.NoError(t, err)
		require.Empty(t, a.proposal().Changes())
	})
	t.Run("puts a staked validator before the spare", func(t *testing.T) {
		t.Parallel()
		ns, n := first(t)
		ns.addRelease("alice", true)
		a, err := ns.describe(t, n)
		require.NoError(t, err)
		want := n.DeepCopy()
		want.Spec.Workload.Names, want.Spec.Validators, want.Spec.Wanted = []string{"bob", "alice", "erin"}, 2, 2
		require.Equal(t, want, a.network)
	})
	t.Run("refuses a count that would stake a candidate", func(t *testing.T) {
		t.Parallel()
		ns, n := first(t)
		n.Spec.Workload.Names = []string{"erin", "bob"}
		ns.addRelease("alice", true)
		_, err := ns.describe(t, n)
		require.Equal(t, fault.Refused, fault.CodeOf(err))
		require.ErrorContains(t, err, "erin has no stake and comes first")
	})
	t.Run("refuses a listed validator's key in a new workload", func(t *testing.T) {
		t.Parallel()
		ns, n := first(t)
		ns.addRelease("alice", true)
		n.Status.Roster = []v1alpha1.RosterEntry{{Name: "bob", Address: keys.Address(bytes.Repeat([]byte{2}, 32))}}
		_, err := ns.describe(t, n)
		require.Equal(t, fault.Refused, fault.CodeOf(err))
		require.ErrorContains(t, err, "consensus key of validator bob")
	})
}
