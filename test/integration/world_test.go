//go:build integration

package integration

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/roster"

	"github.com/cosmos/go-bip39"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// stepVariable makes the test binary the step that it names.
const stepVariable = "INTEGRATION_STEP"

// programVariable names a built rollcall program; without it, the test binary is
// the program.
const programVariable = "INTEGRATION_PROGRAM"

// stepLimit bounds one step's process, unless the world says otherwise.
const stepLimit = 4 * time.Minute

// timeStep is how often a condition is looked at.
const timeStep = 5 * time.Millisecond

func TestMain(m *testing.M) {
	if name := os.Getenv(stepVariable); name != "" {
		s, ok := steps.Find(name)
		if !ok {
			fmt.Fprintln(os.Stderr, "no such step:", name)
			os.Exit(1)
		}
		if after := os.Getenv(step.EnvPrefix + "_" + killVariable); after != "" {
			os.Exit(runUntilKilled(s, after))
		}
		os.Exit(step.Main(s, os.Args[1:]))
	}
	os.Exit(kubetest.Main(m))
}

var root = filepath.Join("..", "..")

// world is a namespace with a ValidatorNetwork named demo, a StatefulSet, keys,
// and a service account with the rights that Rollcall ships with.
type world struct {
	kubetest.Site
	kubeconfig string
	names      []string      // of the validators that have a workload each
	secrets    []string      // must never show
	limit      time.Duration // of one step's process
	// starvedPause is how long a node with a starved template is stopped after each second.
	starvedPause time.Duration

	// What leakedKeys looks for, and in what.
	held      []map[string][]byte // what Secrets hold, and held before
	processes []*process
}

// setup changes what newWorld makes.
type setup struct {
	chainID, rpc string
	replicas     int32
	keys         []map[string][]byte            // by ordinal; made up when nil
	pod          *corev1.PodSpec                // of the validators; a small one when nil
	claims       []corev1.PersistentVolumeClaim // the volume claim templates of the validators
	names        []string                       // of the validators; each has a StatefulSet NAME-node of its own then
	network      func(spec map[string]any)
	withoutRole  bool // the network has no Role of its own
}

func newWorld(t *testing.T, s setup) *world {
	t.Helper()
	w := &world{Site: kubetest.NewSite(t), limit: stepLimit, names: s.names}
	w.grant(t, "base")
	w.kubeconfig = w.login(t, "rollcall")
	s.rpc = cmp.Or(s.rpc, "http://127.0.0.1:1/{ordinal}") // nobody listens there
	s.chainID, s.replicas = cmp.Or(s.chainID, "test-1"), cmp.Or(s.replicas, 4)
	if s.keys == nil {
		for range 6 {
			s.keys = append(s.keys, newKeys(t))
		}
	}
	for o, k := range s.keys {
		name := fmt.Sprintf("validator-%d", o)
		if s.names != nil {
			name = s.names[o]
		}
		w.createSecret(t, name+"-keys", k)
	}
	spec := map[string]any{
		"validators": int64(4),
		"chain":      map[string]any{"chainID": s.chainID, "rpc": s.rpc, "options": map[string]any{"bech32Prefix": "cosmos", "denom": "stake"}},
		"stake":      map[string]any{"amount": "100000000stake"},
	}
	if s.network != nil {
		s.network(spec)
	}
	w.CreateNetwork(t, "demo", spec)
	if !s.withoutRole {
		w.grantNetwork(t)
	}
	if s.names != nil {
		for _, name := range s.names[:s.replicas] {
			w.createNode(t, name)
		}
		return w
	}
	w.CreateStatefulSet(t, "validator", s.replicas, map[string]string{"app": "validator"}, func(set *appsv1.StatefulSetSpec) {
		if s.pod != nil {
			set.Template.Spec = *s.pod
		}
		set.VolumeClaimTemplates = s.claims
		set.PodManagementPolicy, set.Template.Spec.SchedulerName = appsv1.ParallelPodManagement, "nobody" // and no kubelet
	}, withHome)
	return w
}

// withHome describes what holds for the nodes that stand in for the pods: their data is in a directory of the host.
func withHome(set *appsv1.StatefulSetSpec) {
	if slices.ContainsFunc(set.Template.Spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/data" }) {
		return
	}
	pod := set.Template.Spec.DeepCopy()
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "home", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/data"}}})
	for i := range pod.Containers {
		c := &pod.Containers[i]
		c.Args, c.VolumeMounts = append(c.Args, "start", "--home", "/data"), append(c.VolumeMounts, corev1.VolumeMount{Name: "home", MountPath: "/data"})
	}
	set.Template.Spec = *pod
}

func (w *world) networks() dynamic.ResourceInterface { return w.Objects(v1alpha1.NetworkResource) }

// grant creates the accounts and rights of a folder of manifests.
func (w *world) grant(t *testing.T, folder string) {
	t.Helper()
	for _, o := range kubetest.ReadManifest(t, root, "manifests", folder, "rbac.yaml") {
		require.Contains(t, []string{"ServiceAccount", "Role", "RoleBinding"}, o.GetKind(), folder)
		subjects, _ := o.Object["subjects"].([]any)
		for _, s := range subjects {
			s.(map[string]any)["namespace"] = w.NS // kustomize would set it
		}
		w.Create(t, o)
	}
}

// withoutProtections keeps reconcile from pausing the StatefulSet's rollout, and from guarding drains.
func (w *world) withoutProtections(t *testing.T) {
	t.Helper()
	w.patchNetwork(t, `{"metadata":{"annotations":{"rollcall.dev/automatic-rollouts":"true","rollcall.dev/guard":"off"}}}`)
}

// grantNetwork applies the network's Role, without the creation of pods: this API server has no kubelet that could pull an image.
func (w *world) grantNetwork(t *testing.T) {
	t.Helper()
	stored, err := w.networks().Get(t.Context(), "demo", metav1.GetOptions{})
	require.NoError(t, err)
	vnet := &v1alpha1.ValidatorNetwork{}
	require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(stored.Object, vnet))
	grant := rbac.NetworkGrant(vnet, roster.LayoutOf(vnet))
	grant.Role.Rules = slices.DeleteFunc(grant.Role.Rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Verbs, "create") })
	require.NoError(t, grant.Apply(t.Context(), &kube.Clients{Kube: w.Admin(), Namespace: w.NS}, false))
}

// login returns a kubeconfig of a service account.
func (w *world) login(t *testing.T, account string) string {
	t.Helper()
	token, err := w.Admin().CoreV1().ServiceAccounts(w.NS).CreateToken(t.Context(), account, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	require.NoError(t, err)
	c := w.Config()
	w.secrets = append(w.secrets, token.Status.Token)
	config := clientcmdapi.NewConfig()
	config.Clusters["c"] = &clientcmdapi.Cluster{Server: c.Host, CertificateAuthorityData: c.CAData, CertificateAuthority: c.CAFile, TLSServerName: c.ServerName}
	config.AuthInfos["u"] = &clientcmdapi.AuthInfo{Token: token.Status.Token}
	config.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u", Namespace: w.NS}
	config.CurrentContext = "x"
	path := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*config, path))
	return path
}

func (w *world) createSecret(t *testing.T, name string, data map[string][]byte) {
	t.Helper()
	_, err := w.Admin().CoreV1().Secrets(w.NS).Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}, metav1.CreateOptions{})
	require.NoError(t, err)
	w.held = append(w.held, data)
	if m := string(data["operator.mnemonic"]); m != "" {
		words := strings.Fields(m)
		w.secrets = append(w.secrets, strings.Join(words[:min(4, len(words))], " "))
	}
	var file struct {
		Private struct{ Value string } `json:"priv_key"`
	}
	if json.Unmarshal(data["priv_validator_key.json"], &file) == nil && file.Private.Value != "" {
		w.secrets = append(w.secrets, file.Private.Value[:32])
	}
}

// newKeys makes up a validator's Secret.
func newKeys(t *testing.T) map[string][]byte {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	entropy, err := bip39.NewEntropy(256)
	require.NoError(t, err)
	mnemonic, err := bip39.NewMnemonic(entropy)
	require.NoError(t, err)
	file, err := json.Marshal(map[string]any{
		"address":  keys.Address(public),
		"pub_key":  map[string]string{"type": "tendermint/PubKeyEd25519", "value": base64.StdEncoding.EncodeToString(public)},
		"priv_key": map[string]string{"type": "tendermint/PrivKeyEd25519", "value": base64.StdEncoding.EncodeToString(private)},
	})
	require.NoError(t, err)
	return map[string][]byte{"priv_validator_key.json": file, "operator.mnemonic": []byte(mnemonic)}
}

func (w *world) network(t *testing.T) *v1alpha1.ValidatorNetwork {
	t.Helper()
	return kubetest.Get[v1alpha1.ValidatorNetwork](t, w.networks(), "demo")
}

func (w *world) patchNetwork(t *testing.T, patch string) {
	t.Helper()
	_, err := w.networks().Patch(t.Context(), "demo", types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	require.NoError(t, err)
}

// lockHolder is the UID of the run that holds the lock, empty when it is free,
// and whether there ever was a lock.
func (w *world) lockHolder(t *testing.T) (uid string, exists bool) {
	t.Helper()
	l, err := w.Objects(v1alpha1.LockResource).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	if len(l.Items) == 0 {
		return "", false
	}
	require.Len(t, l.Items, 1)
	uid, _, err = unstructured.NestedString(l.Items[0].Object, "spec", "holder", "run", "uid")
	require.NoError(t, err)
	return uid, true
}

func (w *world) requireFreeLock(t *testing.T) {
	t.Helper()
	uid, exists := w.lockHolder(t)
	require.True(t, exists)
	require.Empty(t, uid, "the lock is free")
}

func (w *world) replicas(t *testing.T) int {
	t.Helper()
	return int(*w.StatefulSet(t, "validator").Spec.Replicas)
}

// scaleByHand sets the replicas as a person does.
func (w *world) scaleByHand(t *testing.T, replicas int) {
	t.Helper()
	_, err := w.Admin().AppsV1().StatefulSets(w.NS).Patch(t.Context(), "validator", types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas), metav1.PatchOptions{})
	require.NoError(t, err)
}

// requests of the steps' processes since a time.
func (w *world) requests(t *testing.T, since time.Time, keep func(kubetest.AuditEvent) bool) []kubetest.AuditEvent {
	t.Helper()
	user := "system:serviceaccount:" + w.NS + ":rollcall"
	return w.Requests(t, since, func(e kubetest.AuditEvent) bool { return e.User.Username == user && (keep == nil || keep(e)) })
}

// declareReady waits for a pod and says what its kubelet would.
func (w *world) declareReady(t *testing.T, ordinal int) {
	t.Helper()
	w.podReady(t, fmt.Sprintf("validator-%d", ordinal))
}

func (w *world) podReady(t *testing.T, name string) {
	t.Helper()
	patch := []byte(`{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`)
	var last error
	require.Eventually(t, func() bool {
		_, last = w.Admin().CoreV1().Pods(w.NS).Patch(t.Context(), name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
		return last == nil
	}, time.Minute, 100*time.Millisecond, "pod %s: %v", name, last)
}
