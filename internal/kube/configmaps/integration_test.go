//go:build integration

package configmaps_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

var good, bad = map[string]string{"flags": "--pruning", "old": "x"}, map[string]string{"flags": "--prunning", "new": "y"}

// site has a network whose two validators load ConfigMap node. No kubelet runs their pods.
type site struct {
	kubetest.Site
	t       *testing.T
	clients *kube.Clients
	network *v1alpha1.ValidatorNetwork
}

func variablesOf(name string) []corev1.EnvFromSource {
	return []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: name}}}}
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{Site: kubetest.NewSite(t), t: t}
	s.clients = s.Clients(t, "rollcall")
	s.apply(good)
	s.CreateNetwork(t, "chain", map[string]any{
		"chain": map[string]any{"chainID": "x-1", "rpc": "http://{pod}:26657"}, "stake": map[string]any{"amount": "1stake"},
		"workload": map[string]any{"statefulSet": "validator"},
	})
	s.network = kubetest.Get[v1alpha1.ValidatorNetwork](t, s.Objects(v1alpha1.NetworkResource), "chain")
	s.CreateStatefulSet(t, "validator", 2, map[string]string{"app": "validator"}, func(spec *appsv1.StatefulSetSpec) {
		spec.PodManagementPolicy, spec.UpdateStrategy.Type = appsv1.ParallelPodManagement, appsv1.OnDeleteStatefulSetStrategyType
		spec.Template.Spec.Containers = []corev1.Container{
			{Name: "node", Image: "chain", EnvFrom: variablesOf("node")}, {Name: "exporter", Image: "exporter", EnvFrom: variablesOf("exporter")},
		}
	})
	return s
}

func (s *site) apply(data map[string]string) {
	s.t.Helper()
	_, err := s.Admin().CoreV1().ConfigMaps(s.NS).Apply(s.t.Context(), applycorev1.ConfigMap("node", s.NS).WithData(data), metav1.ApplyOptions{FieldManager: "helm"})
	require.NoError(s.t, err)
}

func (s *site) kubectl(arguments string) {
	s.t.Helper()
	s.Shell(s.t, "kubectl -n "+s.NS+" "+arguments)
}

// contents returns the data of ConfigMap node and of its copies.
func (s *site) contents() map[string]map[string]string {
	s.t.Helper()
	list, err := s.Admin().CoreV1().ConfigMaps(s.NS).List(s.t.Context(), metav1.ListOptions{})
	require.NoError(s.t, err)
	all := map[string]map[string]string{}
	for _, configMap := range list.Items {
		if configmaps.SourceName(configMap.Name) == "node" {
			all[strings.TrimPrefix(configMap.Name, "node.rollcall-")] = configMap.Data
		}
	}
	return all
}

func (s *site) states() (states *workload.NodeStates) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		states, _ = workload.New(s.clients, s.network).List(s.t.Context())
		return states != nil && len(states.Pods()) == 2
	}, time.Minute, 20*time.Millisecond)
	return states
}

// reconcile does what reconcile does while both nodes work. It returns the deleted copies.
func (s *site) reconcile() []configmaps.Obsolete {
	s.t.Helper()
	states := s.states()
	var err error
	s.network.Status.ConfigMaps, err = configmaps.Observe(s.t.Context(), s.clients, s.network, states, states.ExpectedNodes())
	require.NoError(s.t, err)
	keeper := configmaps.NewKeeper(s.clients, s.network, states)
	_, err = keeper.Copy(s.t.Context(), slices.Collect(maps.Values(states.Pods())), false)
	require.NoError(s.t, err)
	deleted, err := keeper.Prune(s.t.Context(), "")
	require.NoError(s.t, err)
	return deleted
}

// restart replaces a pod until the new one has a later creation time, which has whole seconds, than all present pods.
func (s *site) restart(ordinal int) {
	s.t.Helper()
	before := s.states().Pods()
	require.Eventually(s.t, func() bool {
		s.kubectl(fmt.Sprint("delete pod validator-", ordinal))
		created := s.states().Pods()[ordinal].CreationTimestamp
		return before[0].CreationTimestamp.Before(&created) && before[1].CreationTimestamp.Before(&created)
	}, time.Minute, 100*time.Millisecond)
}

// stalePods returns the pods that have not loaded the present content.
func (s *site) stalePods() (names []string) {
	s.t.Helper()
	s.reconcile()
	contents := configmaps.RecordedContents(s.network, "", "node")
	for _, pod := range s.states().Pods() {
		if contents.LoadedBy(pod) != s.edit().Digest {
			names = append(names, pod.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *site) edit() configmaps.Edit {
	s.t.Helper()
	edit, err := configmaps.NewKeeper(s.clients, s.network, s.states()).ReadEdit(s.t.Context(), "", "node")
	require.NoError(s.t, err)
	return edit
}

func TestAnEditIsADifferenceInContent(t *testing.T) {
	t.Parallel()
	for change, isEdit := range map[string]bool{
		`patch configmap node -p '{"data":{"flags":"x"}}'`:                                   true,
		`patch configmap node -p '{"data":{"old":null}}'`:                                    true,
		`patch configmap node -p '{"binaryData":{"new":"eA=="}}'`:                            true,
		`patch configmap node -p '{"data":{"flags":"x"},"metadata":{"managedFields":[{}]}}'`: true,
		"label configmap node chart=2.0":                                                     false,
		"annotate configmap node deployed=today":                                             false,
		"get configmap node -o yaml | kubectl replace --force -f -":                          false,
	} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			require.Empty(t, s.stalePods())
			s.kubectl(change)
			require.Equal(t, isEdit, len(s.stalePods()) == 2)
		})
	}
}

func TestARollbackRestoresWhatTheNodesHaveLoaded(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	require.Equal(t, []string{"node"}, configmaps.Names(s.states().Pods()[0]), "a sidecar's ConfigMap is left alone")
	s.reconcile()
	s.apply(bad)
	s.reconcile()
	s.restart(0)
	require.Equal(t, []string{"validator-1"}, s.stalePods())
	require.Equal(t, map[string]map[string]string{"node": bad, "working": good}, s.contents(), "one node has not loaded the edit")

	require.NoError(t, s.edit().Restore(t.Context()))
	require.Equal(t, map[string]map[string]string{"node": good, "working": good, "rejected": bad}, s.contents())
	require.True(t, s.edit().WasRestored(t.Context()))
	require.Equal(t, []string{"validator-0"}, s.stalePods())

	s.apply(map[string]string{"flags": "--pruning=nothing"}) // without a conflict
	s.Shell(t, configmaps.ReapplyCommand(s.NS, "", "node").String())
	require.Equal(t, bad, s.contents()["node"])
	s.reconcile()
	s.restart(0)
	s.restart(1)
	require.Empty(t, s.stalePods())
	require.Equal(t, map[string]map[string]string{"node": bad, "working": bad}, s.contents())
}

func TestOnlyTheNetworksOwnSettingsAreCopiedOrRestored(t *testing.T) {
	t.Parallel()
	const pod = `spec: {restartPolicy: Always, containers: [{name: app, image: app, envFrom: [{configMapRef: {name: node}}]}]}`
	const template = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, ` + pod + `}`
	create := func(object string) string {
		return "create -f - <<'END'\n---\n{metadata: {name: other}, " + object + "}\nEND"
	}
	for obstacle, change := range map[string]string{
		"pod other uses it too":         create("apiVersion: v1, kind: Pod, " + pod),
		"Deployment other uses it too":  create("apiVersion: apps/v1, kind: Deployment, spec: {replicas: 0, " + template + "}"),
		"StatefulSet other uses it too": create("apiVersion: apps/v1, kind: StatefulSet, spec: {replicas: 0, " + template + "}"),
		"DaemonSet other uses it too":   create("apiVersion: apps/v1, kind: DaemonSet, spec: {" + template + "}"),
		"CronJob other uses it too": create(`apiVersion: batch/v1, kind: CronJob, spec: {schedule: "@yearly", jobTemplate: {spec: {template: {` +
			strings.Replace(pod, "Always", "Never", 1) + "}}}}"),
		"ServiceAccount default controls it": `patch configmap node -p '{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ServiceAccount","name":"default",` +
			`"controller":true,"uid":"'$(kubectl -n $NS get serviceaccount default -o jsonpath={.metadata.uid})'"}]}}'`,
		"it is immutable":                      `patch configmap node -p '{"immutable":true}'`,
		"it holds a private key or a mnemonic": `patch configmap node -p '{"data":{"words":"` + strings.Repeat("abandon ", 11) + `about"}}'`,
	} {
		t.Run(obstacle, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			require.Empty(t, s.reconcile())
			s.apply(bad)
			require.True(t, s.edit().CanRestore())
			s.kubectl(strings.ReplaceAll(change, "$NS", s.NS))
			require.Equal(t, obstacle, s.edit().Obstacle)
			require.Len(t, s.reconcile(), 1)
			s.restart(0)
			s.restart(1)
			require.Empty(t, s.reconcile())
			require.Equal(t, []string{"node"}, slices.Collect(maps.Keys(s.contents())))
		})
	}
}

func TestACopyGoesWithItsSourceOrItsLastUser(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.reconcile()
	s.kubectl("delete configmap node")
	require.Eventually(t, func() bool { return len(s.contents()) == 0 }, time.Minute, 20*time.Millisecond, "also without Rollcall")

	s.apply(good)
	s.reconcile()
	s.kubectl(`patch statefulset validator --type=json -p '[{"op":"remove","path":"/spec/template/spec/containers/0/envFrom"}]'`)
	s.restart(0)
	require.Empty(t, s.reconcile(), "validator-1 still uses it")
	s.restart(1)
	require.Len(t, s.reconcile(), 1)
	require.Equal(t, map[string]map[string]string{"node": good}, s.contents())
	require.Empty(t, s.network.Status.ConfigMaps)
}

// That release made each copy a dependent of the StatefulSet, and also copied the mnemonic in ConfigMap start.
func TestTheCopiesOfReleaseC3cdd378AreAdoptedOrDeleted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.kubectl(`patch statefulset validator --type=json -p '[{"op":"add","path":"/spec/template/spec/containers/0/envFrom",` +
		`"value":[{"configMapRef":{"name":"start"}},{"configMapRef":{"name":"node-settings"}}]}]'`)
	for _, stored := range kubetest.ReadManifest(t, "testdata", "copies-c3cdd378.yaml") {
		owners := stored.GetOwnerReferences()
		for i := range owners {
			owners[i].UID = s.StatefulSet(t, "validator").UID
		}
		stored.SetOwnerReferences(owners)
		stored.SetNamespace(s.NS)
		stored.SetResourceVersion("")
		s.Create(t, stored)
	}
	require.Equal(t, []configmaps.Obsolete{{Name: "start.rollcall-working", Reason: "it holds a private key or a mnemonic", HasKey: true}}, s.reconcile())
	edit, err := configmaps.NewKeeper(s.clients, s.network, s.states()).ReadEdit(t.Context(), "", "node-settings")
	require.NoError(t, err)
	require.True(t, edit.WasRestored(t.Context()))

	s.kubectl("delete configmap node-settings")
	s.kubectl("wait --for=delete configmap/node-settings.rollcall-working configmap/node-settings.rollcall-rejected")
}
