//go:build integration

package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	typedcore "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// fleet is a user with contexts for three real API servers. No kubelet runs the validators' pods.
type fleet struct {
	sites      map[string]kubetest.Site
	kubeconfig string
	ns, rpc    string
}

var fleetValidators = map[string]string{"a": "alice", "b": "bob", "c": "carol"}

// newFleet starts the clusters a, b and c, of which c lacks the CRDs. Context twin also leads to a, context
// expired has a token that b rejects, and context broken cannot be loaded.
func newFleet(t *testing.T) *fleet {
	t.Helper()
	a := kubetest.NewSite(t)
	f := &fleet{sites: map[string]kubetest.Site{"a": a}, ns: a.NS, rpc: hangUp(t), kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	for _, name := range []string{"b", "c"} {
		f.sites[name] = kubetest.Site{ControlPlane: kubetest.Start(t, kubetest.Dedicated()), NS: f.ns}
		_, err := f.sites[name].Admin().CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.ns}}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	f.sites["b"].ApplyCRDs(t, "../../../manifests/crds")
	config := clientcmdapi.NewConfig()
	for name, site := range map[string]string{"a": "a", "b": "b", "c": "c", "twin": "a", "expired": "b", "broken": "b"} {
		own, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: f.sites[site].Kubeconfig()}).Load()
		require.NoError(t, err)
		current := own.Contexts[own.CurrentContext]
		config.Clusters[name], config.AuthInfos[name] = own.Clusters[current.Cluster], own.AuthInfos[current.AuthInfo]
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name, Namespace: f.ns}
	}
	config.CurrentContext = "a"
	config.AuthInfos["expired"] = &clientcmdapi.AuthInfo{Token: "expired"}
	config.AuthInfos["broken"] = &clientcmdapi.AuthInfo{ClientCertificate: filepath.Join(t.TempDir(), "absent")}
	require.NoError(t, clientcmd.WriteToFile(*config, f.kubeconfig))
	return f
}

func (f *fleet) run(t *testing.T, line string) string {
	t.Helper()
	text := transcript(t, "--kubeconfig="+f.kubeconfig, line)
	t.Log(text)
	return text
}

func (f *fleet) ok(t *testing.T, line string) string {
	t.Helper()
	text := f.run(t, line)
	require.NotContains(t, text, "(exit code")
	return text
}

func (f *fleet) fails(t *testing.T, line, message string) {
	t.Helper()
	text := f.run(t, line)
	require.Contains(t, text, message)
	require.Contains(t, text, "(exit code")
}

func (f *fleet) add(name string) string {
	return "clusters add " + name + " --server " + f.sites[name].Config().Host
}

func (f *fleet) secrets(cluster string) typedcore.SecretInterface {
	return f.sites[cluster].Admin().CoreV1().Secrets(f.ns)
}

// versions returns the versions of the objects that clusters add writes, except the watcher.
func (f *fleet) versions(t *testing.T) (all []string) {
	t.Helper()
	for name, s := range f.sites {
		for _, resource := range []schema.GroupVersionResource{
			{Version: "v1", Resource: "secrets"}, {Version: "v1", Resource: "configmaps"}, {Version: "v1", Resource: "serviceaccounts"},
			rbacv1.SchemeGroupVersion.WithResource("roles"),
		} {
			l, err := s.Objects(resource).List(t.Context(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/part-of=rollcall"})
			require.NoError(t, err)
			for _, o := range l.Items {
				all = append(all, name+" "+o.GetName()+" "+o.GetResourceVersion())
			}
		}
	}
	return all
}

// asPod returns the members as a pod in a cluster loads them.
func (f *fleet) asPod(t *testing.T, cluster string) map[string]*kube.Clients {
	t.Helper()
	s, err := f.secrets(cluster).Get(t.Context(), "rollcall-clusters", metav1.GetOptions{})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, s.Data["kubeconfig"], 0o600))
	all, err := kube.ClientsByContext(file, f.ns)
	require.NoError(t, err)
	return all
}

func (f *fleet) watcherTemplate(t *testing.T) corev1.PodTemplateSpec {
	t.Helper()
	d, err := f.sites["a"].Admin().AppsV1().Deployments(f.ns).Get(t.Context(), "rollcall-watch", metav1.GetOptions{})
	require.NoError(t, err)
	return d.Spec.Template
}

// The stages share their API servers, and build on each other.
func TestMemberClusters(t *testing.T) {
	f := newFleet(t)
	for _, stage := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a refusal changes nothing", f.refusals}, {"every member reaches every member", f.setUp},
		{"the Role covers all members", f.permissions}, {"revoked credentials are renewed", f.renewal},
		{"keys return to their clusters", f.backups}, {"a member is down", f.memberDown}, {"the majority is down", f.majorityDown},
	} {
		t.Run(stage.name, stage.run)
	}
}

func (f *fleet) refusals(t *testing.T) {
	t.Helper()
	f.fails(t, f.add("b"), "the selected context a does not lead to a member")
	f.fails(t, "clusters add a", "which no pod can reach")
	f.fails(t, "adopt --clusters a,twin", "context twin leads to the same cluster as member a")
	require.Empty(t, f.versions(t))
	f.ok(t, f.add("a"))
	before := f.versions(t)
	for line, message := range map[string]string{
		f.add("c"):               "cluster c lacks the CRDs",
		"clusters add twin":      "context twin leads to the same cluster as member a",
		"clusters add expired":   "rejects the credentials of your context",
		"clusters add broken":    "cannot load context broken",
		"clusters add typo":      `no context named "typo"`,
		f.add("b") + " --skip d": "not another member",
		"adopt --clusters a,a":   "repeated name",
		"adopt --clusters a,b":   "cluster a stores no credentials for cluster b",
		"clusters add b --server " + f.sites["a"].Config().Host: "is the address of member a",
		strings.Replace(f.add("b"), "https", "http", 1):         "not of the form https://HOST:PORT",
	} {
		f.fails(t, line, message)
	}
	require.ElementsMatch(t, before, f.versions(t))
}

func (f *fleet) setUp(t *testing.T) {
	t.Helper()
	f.sites["c"].ApplyCRDs(t, "../../../manifests/crds")
	f.sites["a"].Create(t, kubetest.ReadManifest(t, "../../../manifests/components/watcher/deployment.yaml")[0])
	f.ok(t, f.add("b"))
	require.Contains(t, f.ok(t, f.add("c")+" --context b"), "stored the credentials in: a, b, c")
	for cluster := range f.sites {
		all := f.asPod(t, cluster)
		require.Len(t, all, 3)
		for _, c := range all {
			_, err := c.Kube.CoreV1().Pods(f.ns).List(t.Context(), metav1.ListOptions{})
			require.NoError(t, err)
			_, err = c.Kube.CoreV1().Secrets(f.ns).Get(t.Context(), "alice-keys", metav1.GetOptions{})
			require.True(t, apierrors.IsForbidden(err), "keys need a network's Role: %v", err)
		}
	}
	before, template := f.versions(t), f.watcherTemplate(t)
	f.ok(t, "clusters add b")
	require.ElementsMatch(t, before, f.versions(t))
	require.Equal(t, template, f.watcherTemplate(t))
	f.fails(t, "adopt --clusters a,b,c", "found no chain node")
}

func (f *fleet) createNetwork(t *testing.T) {
	t.Helper()
	for cluster, name := range fleetValidators {
		s := f.sites[cluster]
		s.CreateStatefulSet(t, name, 1, map[string]string{"app": name})
		data, err := genesis.NewKeys(rand.Reader)
		require.NoError(t, err)
		_, err = f.secrets(cluster).Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name + "-keys"}, Data: data}, metav1.CreateOptions{})
		require.NoError(t, err)
		s.Create(t, kubetest.Decode(t, []byte(`
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata: {name: demo}
spec:
  validators: 3
  safety: {minValidators: 1}
  stake: {amount: 100power}
  chain: {adapter: cometbft, chainID: test-1, rpc: "`+f.rpc+`/{name}"}
  clusters: {names: [a, b, c], default: a}
  keys: {secret: "{name}-keys"}
  workload:
    statefulSet: "{name}"
    names: [alice, bob, carol, dave]
    nodes: [{name: bob, cluster: b}, {name: carol, cluster: c}]
`))[0])
		_, err = s.Objects(v1alpha1.NetworkResource).Patch(t.Context(), "demo", types.MergePatchType, []byte(`{"status":{"roster":[
			{"ordinal":0,"name":"alice","cluster":"a","state":"Bonded"},{"ordinal":1,"name":"bob","cluster":"b","state":"Bonded"},
			{"ordinal":2,"name":"carol","cluster":"c","state":"Bonded"}]}}`), metav1.PatchOptions{}, "status")
		require.NoError(t, err)
	}
}

// doctorFinds waits for a finding, because authorizers and authenticators have caches.
func (f *fleet) doctorFinds(t *testing.T, pattern string) (text string) {
	t.Helper()
	require.NoError(t, wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		text = f.run(t, "doctor --verbose")
		return regexp.MatchString(pattern, text)
	}), pattern)
	return text
}

func (f *fleet) permissions(t *testing.T) {
	t.Helper()
	f.createNetwork(t)
	f.doctorFinds(t, `cluster b +failed +the stored credentials lack permission to patch statefulsets \(alice, bob, carol\).*\n.*rbac --apply`)
	f.ok(t, "rbac --apply --context c")
	completions, _, err := typed(t, "__complete", "handover", "bob", "--kubeconfig="+f.kubeconfig, "--to", "")
	require.NoError(t, err)
	require.Contains(t, completions, "a\nb\nc\n")
	require.Contains(t, f.doctorFinds(t, `member addresses +unknown .*b at (?s:.*)(cluster [abc] +ok .*\n){3}`), "3 consensus keys are valid and distinct")
	require.Regexp(t, `bob +b +Bonded`, f.ok(t, "status --context twin"))
}

func (f *fleet) renewal(t *testing.T) {
	t.Helper()
	stored, err := f.secrets("c").Get(t.Context(), "rollcall-clusters", metav1.GetOptions{})
	require.NoError(t, err)
	token, err := f.secrets("b").Get(t.Context(), rbac.CrossClusterAccount, metav1.GetOptions{})
	require.NoError(t, err)
	stored.Data["kubeconfig"] = bytes.ReplaceAll(stored.Data["kubeconfig"], token.Data["token"], []byte("expired"))
	_, err = f.secrets("c").Update(t.Context(), stored, metav1.UpdateOptions{})
	require.NoError(t, err)
	f.doctorFinds(t, `cluster b rejects the credentials that cluster c stores.*\n.*clusters add b`)
	f.fails(t, "adopt --clusters a,b,c", "have expired or were revoked")

	template := f.watcherTemplate(t)
	require.NoError(t, f.sites["b"].Admin().CoreV1().ServiceAccounts(f.ns).Delete(t.Context(), rbac.CrossClusterAccount, metav1.DeleteOptions{}))
	f.ok(t, "clusters add b")
	require.NotEqual(t, template, f.watcherTemplate(t), "the watcher restarts for the new token")
	_, err = f.asPod(t, "c")["b"].Kube.CoreV1().Secrets(f.ns).Get(t.Context(), "bob-keys", metav1.GetOptions{})
	require.NoError(t, err)
}

func (f *fleet) backups(t *testing.T) {
	t.Helper()
	ctx, file, identityFile := t.Context(), filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "identity")
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(identityFile, []byte(identity.String()), 0o600))
	f.ok(t, "backup --to "+file+" --recipient "+identity.Recipient().String())
	bob, err := f.secrets("b").Get(ctx, "bob-keys", metav1.GetOptions{})
	require.NoError(t, err)
	require.NoError(t, f.secrets("b").Delete(ctx, bob.Name, metav1.DeleteOptions{}))
	for _, s := range f.sites {
		require.NoError(t, s.Objects(v1alpha1.NetworkResource).Delete(ctx, "demo", metav1.DeleteOptions{}))
	}
	_, err = f.secrets("c").Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: bob.Name}, Data: bob.Data}, metav1.CreateOptions{})
	require.NoError(t, err)
	restore := "restore " + file + " --yes --identity " + identityFile
	f.fails(t, restore, "Secret bob-keys of cluster c holds it now")

	require.NoError(t, f.secrets("c").Delete(ctx, bob.Name, metav1.DeleteOptions{}))
	require.Contains(t, f.ok(t, restore), "Secrets to create: b/bob-keys\n")
	restored, err := f.secrets("b").Get(ctx, bob.Name, metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, bob.Data, restored.Data)
}

func (f *fleet) memberDown(t *testing.T) {
	t.Helper()
	f.sites["c"].PauseServer(t) // requests time out, as they do for a lost cluster
	require.Regexp(t, `carol +c +Bonded`, f.ok(t, "status"))
	archive := filepath.Join(t.TempDir(), "report.tar.gz")
	findings := f.run(t, "doctor --report "+archive)
	require.Regexp(t, `cluster c +failed`, findings)
	require.NotContains(t, findings, "namePrefix", "rollcall-member is not a renamed account")
	require.Regexp(t, `validators' pods +unknown +not checked for carol: cluster c cannot be read`, findings)
	require.NotContains(t, findings, "carol-0 does not exist")
	files, err := exec.CommandContext(t.Context(), "tar", "-tzf", archive).Output()
	require.NoError(t, err)
	require.Subset(t, strings.Fields(string(files)), []string{"rollcall-report/pods.json", "rollcall-report/cluster-b/pods.json", "rollcall-report/cluster-c/errors.txt"})

	f.fails(t, "plan 4", "carol may still be signing")
	f.fails(t, "rbac --apply", "applied in only 2 of 3")
	f.fails(t, "clusters add b", "add --skip c")
	f.ok(t, "clusters add b --skip c")
	require.Len(t, f.asPod(t, "a"), 3)
	for _, o := range kubetest.ReadManifest(t, "../../../manifests/base/jobs.yaml") {
		f.sites["b"].Create(t, o)
	}
	for _, line := range []string{"replace carol --yes", "upgrade chain:v2"} {
		require.Contains(t, f.ok(t, line+" --context b --wait=false"), "submitted")
	}
}

func (f *fleet) majorityDown(t *testing.T) {
	t.Helper()
	f.sites["b"].PauseServer(t)
	f.sites["c"].PauseServer(t)
	f.fails(t, "replace carol", "2 of 3 member clusters")
	require.Regexp(t, `cluster b +failed`, f.run(t, "doctor"))
}
