package restartcheck

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// podWith returns a pod whose only container has these fields, and by default a claim at /chain.
func podWith(t *testing.T, fields string) *corev1.Pod {
	t.Helper()
	if !strings.Contains(fields, "volumeMounts") {
		fields += ", volumeMounts: [{name: data, mountPath: /chain}]"
	}
	pod := &corev1.Pod{}
	require.NoError(t, yaml.UnmarshalStrict([]byte(`{nodeName: worker, containers: [{name: node, `+fields+`}], volumes: [
    {name: scratch, emptyDir: {}}, {name: host, hostPath: {path: /srv}}, {name: gone, configMap: {name: gone}}, {name: settings, configMap: {name: chain-settings}},
    {name: optional, secret: {secretName: gone, optional: true}}, {name: claim, persistentVolumeClaim: {claimName: gone}}]}`), &pod.Spec))
	return pod
}

const visibleHome = "args: [start, --home, /chain]"

// checkerOf returns a checker on a fake API server, for two nodes that run the revision "old" while "new" is pending.
func checkerOf(t *testing.T, running, pending string) (Checker, *fake.Clientset) {
	t.Helper()
	client := fake.NewClientset(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "env"}, Data: map[string]string{"GAS": "1"}})
	for name, fields := range map[string]string{"old": running, "new": pending} {
		raw, err := json.Marshal(appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: podWith(t, fields).Spec}}})
		require.NoError(t, err)
		require.NoError(t, client.Tracker().Add(&appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: runtime.RawExtension{Raw: raw}}))
	}
	n := &v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{Workload: v1alpha1.WorkloadSpec{StatefulSet: "v"}}}
	u := &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{}}
	for o := range 2 {
		pod := podWith(t, running)
		pod.CreationTimestamp = metav1.Unix(int64(100+o), 0)
		u.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: pod, PodRevision: "old", NextPodRevision: "old", TemplateRevision: "new", Settings: workload.Settings{VolumeClaimNames: []string{"data"}}}
	}
	return Checker{Clients: &kube.Clients{Kube: client}, Network: n, NodeStates: u, Cache: &Cache{}}, client
}

func verdict(t *testing.T, c Checker, name diag.Check, r Restart) diag.Severity {
	t.Helper()
	result, err := c.Check(t.Context(), name, r)
	require.NoError(t, err)
	require.Equal(t, result.Severity == diag.Failed, fault.HasCode(Refusal(result, "restarted"), fault.Refused))
	return result.Severity
}

func TestAPendingTemplateIsAPossibleRestart(t *testing.T) {
	t.Parallel()
	u := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{
		0: {PodRevision: "old", NextPodRevision: "old", TemplateRevision: "new"},
		1: {PodRevision: "old", NextPodRevision: "new", TemplateRevision: "new"},
	}}
	require.Equal(t, []Restart{{Revision: "old", IsEviction: true}, {Revision: "new"}}, PossibleRestarts(u, roster.Ordinals{0}))
	require.Equal(t, []Restart{{Ordinal: 1, Revision: "new", IsEviction: true}}, PossibleRestarts(u, roster.Ordinals{1}), "a lost pod gets the template too")
}

func TestWhereTheDataIs(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]diag.Severity{
		visibleHome:                       diag.OK,
		"args: [start, --home=/chain/a/]": diag.OK,
		"args: [--home, /chain, start]":   diag.OK,
		"args: [start, --home, $(DIR)/a], env: [{name: DIR, value: /chain}]":                            diag.OK,
		"args: [start, --home, /a], volumeMounts: [{name: data, mountPath: /a/data}]":                   diag.OK,
		"args: [start, --home, /a], volumeMounts: [{name: host, mountPath: /a}]":                        diag.OK,
		"command: [rollcall-node], volumeMounts: [{name: data, mountPath: /data}]":                      diag.OK,
		`command: [sh, -c, "d init --home /tmp\n# start --home /a\nexec d start \\\n --home '/chain'"]`: diag.OK,

		"args: [start, --home, /root/.demo]":                                                                       diag.Failed,
		"args: [start, --home, /chain2]":                                                                           diag.Failed,
		"command: [rollcall-node]":                                                                                 diag.Failed,
		"command: [/start.sh], volumeMounts: [{name: scratch, mountPath: /chain}]":                                 diag.Failed,
		"command: [/start.sh], volumeMounts: [{name: host, mountPath: /etc/ssl, readOnly: true}]":                  diag.Failed,
		visibleHome + ", volumeMounts: [{name: data, mountPath: /chain}, {name: scratch, mountPath: /chain/data}]": diag.Failed,

		"command: [/start.sh]":                                                          diag.Unknown,
		"args: [start]":                                                                 diag.Unknown,
		"args: [start, --home, $(FROM_A_CONFIGMAP)]":                                    diag.Unknown,
		"args: [start, --home, /a, --db_dir, /chain]":                                   diag.Unknown,
		`command: [sh, -c, "d init --home /a && d start"]`:                              diag.Unknown,
		`command: [sh, -c, "ln -s /chain /a/data; d start --home /a"]`:                  diag.Unknown,
		`command: [sh, -c, "H=/a; d start --home $H"], env: [{name: H, value: /chain}]`: diag.Unknown,
	} {
		c, _ := checkerOf(t, fields, fields)
		require.Equal(t, want, verdict(t, c, diag.DataDirectory, Restart{Revision: "old"}), fields)
	}
}

func TestATemplateThatMovesTheData(t *testing.T) {
	t.Parallel()
	for pending, want := range map[string]diag.Severity{
		"args: [start, --home, /a], volumeMounts: [{name: data, mountPath: /a}]": diag.OK,
		"args: [start, --home, /a]": diag.Failed,
		visibleHome + ", volumeMounts: [{name: data, mountPath: /chain, subPath: a}]": diag.Unknown,
	} {
		c, _ := checkerOf(t, visibleHome, pending)
		require.Equal(t, want, verdict(t, c, diag.DataDirectory, Restart{Revision: "new"}), pending)
	}
}

func TestEvidenceAndConsent(t *testing.T) {
	t.Parallel()
	second := new(metav1.Unix(101, 0))
	for name, x := range map[string]struct {
		record  v1alpha1.StorageStatus
		consent string
		want    [2]diag.Severity
	}{
		"one survival counts for all nodes":           {record: v1alpha1.StorageStatus{KeptSince: second}},
		"so does one loss":                            {record: v1alpha1.StorageStatus{LostBy: "v-1"}, want: [2]diag.Severity{diag.Failed, diag.Failed}},
		"a fixed script has not reached an older pod": {record: v1alpha1.StorageStatus{LostBy: "v-1", KeptSince: second}, want: [2]diag.Severity{diag.Failed, diag.OK}},
		"consent is for the named nodes":              {v1alpha1.StorageStatus{LostBy: "v-1"}, " v-00, V-1\r\n", [2]diag.Severity{diag.Failed, diag.Warning}},
	} {
		c, _ := checkerOf(t, "command: [/start.sh]", "command: [/start.sh], image: v2")
		known, _, err := c.StorageStatus(t.Context(), 0, "old", "old")
		require.NoError(t, err)
		x.record.Layout, c.Network.Annotations = known.Layout, map[string]string{AcceptDataLossAnnotation: x.consent}
		c.Network.Status.Storage = []v1alpha1.StorageStatus{x.record}
		require.Equal(t, x.want[0], verdict(t, c, diag.DataDirectory, Restart{Revision: "new"}), name)
		require.Equal(t, x.want[1], verdict(t, c, diag.DataDirectory, Restart{Ordinal: 1, Revision: "new"}), name)
	}
}

func TestDataThatWasCopiedForOneNodeReleasesNoOtherNode(t *testing.T) {
	t.Parallel()
	for running, lostBy := range map[string]string{"args: [start, --home, /a]": "", "command: [/start.sh]": "v-1"} {
		c, _ := checkerOf(t, running, running+", volumeMounts: [{name: data, mountPath: /a}]")
		wrong, _, err := c.StorageStatus(t.Context(), 1, "old", "old")
		require.NoError(t, err)
		corrected, _, err := c.StorageStatus(t.Context(), 1, "old", "new")
		require.NoError(t, err)
		wrong.LostBy, corrected.KeptSince = lostBy, new(metav1.Now())
		c.Network.Status.Storage = []v1alpha1.StorageStatus{wrong, corrected}
		require.Equal(t, diag.Failed, verdict(t, c, diag.DataDirectory, Restart{Revision: "new"}), running)
	}
}

func fail(client *fake.Clientset, resource string, err error) {
	client.PrependReactor("get", resource, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, err })
}

func TestReferences(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]diag.Severity{
		"envFrom: [{configMapRef: {name: env}}]":                                 diag.OK,
		"volumeMounts: [{name: optional, mountPath: /a}]":                        diag.OK,
		"envFrom: [{secretRef: {name: gone}}]":                                   diag.Failed,
		"volumeMounts: [{name: gone, mountPath: /a}]":                            diag.Failed,
		"volumeMounts: [{name: claim, mountPath: /a}]":                           diag.Failed,
		"env: [{name: A, valueFrom: {configMapKeyRef: {name: env, key: GAS}}}]":  diag.OK,
		"env: [{name: A, valueFrom: {configMapKeyRef: {name: env, key: FEES}}}]": diag.Failed,
	} {
		c, _ := checkerOf(t, visibleHome, fields)
		c.NodeStates.ByOrdinal[0].Pod.Spec.Volumes = nil // the claim of a running pod exists
		require.Equal(t, want, verdict(t, c, diag.References, Restart{Revision: "new"}), fields)
	}
}

func TestARollIsTheRemedyForAPrunedConfigMap(t *testing.T) {
	t.Parallel()
	c, _ := checkerOf(t, visibleHome+", envFrom: [{configMapRef: {name: pruned}}]", visibleHome)
	require.ErrorContains(t, c.RequireRestartable(t.Context(), Restart{Revision: "old"}), "ConfigMap pruned does not exist")
	roll := []Restart{{Revision: "new", RollbackRevision: "old"}, {Ordinal: 1, Revision: "new", RollbackRevision: "old"}}
	require.NoError(t, c.RequireRestartable(t.Context(), roll...))
	warnings := c.Warnings(t.Context(), roll, diag.ImageDigests)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0].String(), "v-0, v-1: the running revision cannot be restored")
}

func TestOnlyAMissingPermissionPermitsAnUncheckedRestart(t *testing.T) {
	t.Parallel()
	for resource, name := range map[string]diag.Check{"nodes": diag.Scheduling, "configmaps": diag.References, "controllerrevisions": diag.DataDirectory} {
		c, client := checkerOf(t, visibleHome, visibleHome+", envFrom: [{configMapRef: {name: env}}]")
		fail(client, resource, apierrors.NewServiceUnavailable("the API server is restarting"))
		require.Equal(t, fault.Transient, fault.CodeOf(c.RequireRestartable(t.Context(), Restart{Revision: "new"})), resource)
		fail(client, resource, apierrors.NewForbidden(corev1.Resource(resource), "", errors.New("denied")))
		require.NoError(t, c.RequireRestartable(t.Context(), Restart{Revision: "new"}), resource)
		require.Equal(t, diag.Unknown, verdict(t, c, name, Restart{Revision: "new"}), resource)
	}
}

func TestSettingsOfTheStatefulSet(t *testing.T) {
	t.Parallel()
	c, _ := checkerOf(t, visibleHome, visibleHome)
	unit := c.NodeStates.ByOrdinal[0]
	unit.Controller, unit.PrunesRevisions = "ChainNode a", true
	c.NodeStates.ByOrdinal[0] = unit
	require.NoError(t, c.RequireRestartable(t.Context(), Restart{Revision: "old"}, Restart{Revision: "new"}))
	require.ErrorContains(t, c.RequireRestartable(t.Context(), Restart{Revision: "new", EditsWorkload: true}), "ChainNode a controls")
	require.ErrorContains(t, c.RequireRestartable(t.Context(), Restart{Revision: "new", RollbackRevision: "old"}), "revisionHistoryLimit")
}

func TestProbes(t *testing.T) {
	t.Parallel()
	const short = "livenessProbe: {initialDelaySeconds: 120}"
	for fields, want := range map[string]diag.Severity{
		"readinessProbe: {}": diag.OK, short: diag.Warning, "startupProbe: {failureThreshold: 30}": diag.Warning, short + ", startupProbe: {failureThreshold: 360}": diag.OK,
	} {
		c, _ := checkerOf(t, fields, fields)
		require.Equal(t, want, verdict(t, c, diag.LivenessProbe, Restart{Revision: "new"}), fields)
	}
	require.Equal(t, 150*time.Second, TimeToVerifyProbes(podWith(t, visibleHome), podWith(t, short)))
	require.Zero(t, TimeToVerifyProbes(podWith(t, short), podWith(t, short+", image: v2")))
}

func TestDigests(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]diag.Severity{"mirror/chain@sha256:a": diag.OK, "sha256:local": diag.OK, "chain@sha256:b": diag.Warning, "": diag.Unknown} {
		c, _ := checkerOf(t, visibleHome, visibleHome)
		for o, imageID := range []string{id, "docker-pullable://chain@sha256:a"} {
			c.NodeStates.ByOrdinal[o].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", ImageID: imageID}}
		}
		require.Equal(t, want, verdict(t, c, diag.ImageDigests, Restart{}), id)
	}
}

func TestThePolicyAlwaysIsReportedWithItsImage(t *testing.T) {
	t.Parallel()
	c, _ := checkerOf(t, "image: 'r.example/chain:v1', imagePullPolicy: Always", "image: 'r.example/chain:v1', imagePullPolicy: IfNotPresent")
	result, err := c.Check(t.Context(), diag.PullPolicy, Restart{Revision: "old"})
	require.NoError(t, err)
	require.Equal(t, diag.Warning, result.Severity)
	require.Regexp(t, "pulls r.example/chain:v1 .* outage of r.example$", result.Message)
	require.Equal(t, diag.OK, verdict(t, c, diag.PullPolicy, Restart{Revision: "new"}))
}
