//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/test/observe"
)

// commitResult is what a GitOps tool shows for a commit.
type commitResult int

const (
	commitUnseen commitResult = iota
	commitInProgress
	commitFailed
	commitHealthy
)

// gitOpsTool runs as processes in the network namespace of the embedded cluster.
type gitOpsTool interface {
	// start runs the controllers, and points them at the site's repository.
	start(t *testing.T, s *gitOpsSite, url string)
	result(t *testing.T, s *gitOpsSite) commitResult
	// applied reports whether the objects of the latest commit are in the cluster.
	applied(t *testing.T, s *gitOpsSite) bool
	// report returns the tool's status for the chain's chart.
	report(t *testing.T, s *gitOpsSite) string
}

// runInCluster starts a process that ends with the test. Its log is in out/gitops.
func runInCluster(t *testing.T, name string, env []string, command ...string) {
	t.Helper()
	home := t.TempDir()
	kubeconfig := filepath.Join(home, "kubeconfig")
	require.NoError(t, os.WriteFile(kubeconfig, []byte(execute(t, "", "cluster", clusterArgs("exec", "--", "sh", "-c", `cat "$KUBECONFIG"`)...)), 0o600))
	require.NoError(t, os.MkdirAll("../../out/gitops", 0o755))
	output, err := os.Create("../../out/gitops/" + name + ".log")
	require.NoError(t, err)
	pid := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("pid", "kube-apiserver")...))
	cmd := exec.CommandContext(t.Context(), "nsenter", append([]string{"--net", "--target", pid, "--"}, command...)...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "KUBECONFIG=" + kubeconfig}, env...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = home, output, output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		require.NoError(t, output.Close())
	})
}

func installCRDs(t *testing.T, namespace string, source ...string) {
	t.Helper()
	execute(t, "", "kubectl", "create", "namespace", namespace)
	names := execute(t, "", "kubectl", append([]string{"apply", "--server-side", "-o", "name"}, source...)...)
	observe.Until(t, limit, pollInterval, "the CRDs", func(context.Context) error { // kubectl wait fails while a CRD has no conditions
		_, err := tryExecute(t, "", "kubectl", append([]string{"wait", "--for=condition=Established"}, strings.Fields(names)...)...)
		return err
	})
}

// objectStatus returns the zero value for an object that does not exist yet.
func objectStatus[T any](t *testing.T, s *gitOpsSite, kind, namespace, name string) (status T) {
	t.Helper()
	gvr, _ := schema.ParseResourceArg(kind)
	o, err := s.dynamic.Resource(*gvr).Namespace(namespace).Get(t.Context(), name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return status
	}
	require.NoError(t, err)
	raw, err := json.Marshal(o.Object["status"])
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(raw, &status))
	return status
}

type flux struct{}

type fluxStatus struct {
	Conditions                                 []metav1.Condition
	LastAppliedRevision, LastAttemptedRevision string
}

const kustomizations = "kustomizations.v1.kustomize.toolkit.fluxcd.io"

func (flux) start(t *testing.T, _ *gitOpsSite, url string) {
	dir := strings.TrimSpace(execute(t, "", "../flux/build.sh"))
	installCRDs(t, "flux-system", "-f", dir+"/crds")
	storage := []string{"--storage-path=" + t.TempDir(), "--storage-addr=127.0.0.1:9090", "--storage-adv-addr=127.0.0.1:9090"}
	for name, flags := range map[string][]string{"source-controller": storage, "kustomize-controller": nil, "helm-controller": nil} {
		command := []string{filepath.Join(dir, name), "--metrics-addr=127.0.0.1:0", "--health-addr=127.0.0.1:0"}
		runInCluster(t, name, []string{"RUNTIME_NAMESPACE=flux-system"}, append(command, flags...)...)
	}
	// "flux bootstrap --path cluster" creates these two objects.
	execute(t, fmt.Sprintf(`
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system}
spec: {url: %q, ref: {branch: main}, interval: 10s}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: flux-system}
spec: {sourceRef: {kind: GitRepository, name: flux-system}, path: cluster, interval: 10m, prune: true}
`, url), "kubectl", "-n", "flux-system", "apply", "-f", "-")
}

func (flux) result(t *testing.T, s *gitOpsSite) commitResult {
	status := objectStatus[fluxStatus](t, s, kustomizations, "flux-system", "health")
	switch ready := meta.FindStatusCondition(status.Conditions, "Ready"); {
	case ready == nil || !strings.HasSuffix(status.LastAttemptedRevision, s.head):
		return commitUnseen
	case ready.Status == metav1.ConditionTrue && strings.HasSuffix(status.LastAppliedRevision, s.head):
		return commitHealthy
	case ready.Reason == "HealthCheckFailed":
		return commitFailed
	}
	return commitInProgress
}

func (flux) applied(t *testing.T, s *gitOpsSite) bool {
	return !slices.ContainsFunc([]string{"network", "nodes"}, func(name string) bool {
		return !strings.HasSuffix(objectStatus[fluxStatus](t, s, kustomizations, "flux-system", name).LastAppliedRevision, s.head)
	})
}

func (flux) report(t *testing.T, s *gitOpsSite) string {
	return string(objectStatus[json.RawMessage](t, s, "helmreleases.v2.helm.toolkit.fluxcd.io", s.namespace, "chain"))
}

type argoCD struct{}

type applicationStatus struct {
	Health struct{ Status string }
	Sync   struct {
		Status    string
		Revisions []string
	}
}

const applications = "applications.v1alpha1.argoproj.io"

func (argoCD) start(t *testing.T, s *gitOpsSite, url string) {
	argocd, helm := strings.TrimSpace(execute(t, "", "../tool.sh", "argocd")), strings.TrimSpace(execute(t, "", "../tool.sh", "helm3"))
	var module struct{ Dir string }
	downloaded := execute(t, "", "go", "-C", t.TempDir(), "mod", "download", "-json", "github.com/argoproj/argo-cd/v3@v3.4.3")
	require.NoError(t, json.Unmarshal([]byte(downloaded), &module))
	installCRDs(t, "argocd", "-k", module.Dir+"/manifests/crds")
	kubectl := func(input string, args ...string) {
		execute(t, input, "kubectl", append([]string{"-n", "argocd"}, args...)...)
	}
	kubectl("", "apply", "-k", module.Dir+"/manifests/base/config")
	kubectl("", "patch", "configmap", "argocd-cm", "--patch-file", filepath.Join(s.checkout, "health.yaml"))
	// Argo CD's API server, which does not run, would create the key and the project.
	kubectl("", "patch", "secret", "argocd-secret", "-p", `{"stringData": {"server.secretkey": "unused"}}`)
	kubectl(`
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default}
spec: {sourceRepos: ["*"], destinations: [{server: "*", namespace: "*"}], clusterResourceWhitelist: [{group: "*", kind: "*"}]}
`, "apply", "-f", "-")

	const redis = "--redis=127.0.0.1:6379"
	env := func(name string) []string {
		return []string{
			"ARGOCD_BINARY_NAME=" + name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false", "ARGOCD_PLUGINSOCKFILEPATH=" + s.dir,
			"ARGOCD_ASK_PASS_SOCK=" + filepath.Join(s.dir, "socket"), "PATH=" + filepath.Dir(helm) + ":" + os.Getenv("PATH"),
			"ARGOCD_RECONCILIATION_TIMEOUT=10s", "ARGOCD_RECONCILIATION_JITTER=0s",
		}
	}
	runInCluster(t, "redis", nil, "redis-server", "--bind", "127.0.0.1", "--save", "")
	runInCluster(t, "argocd-repo-server", env("argocd-repo-server"), argocd, redis, "--address=127.0.0.1", "--metrics-address=127.0.0.1")
	runInCluster(t, "argocd-controller", env("argocd-application-controller"), argocd, redis, "--repo-server=127.0.0.1:8081", "--namespace=argocd")
	files, err := os.ReadDir(filepath.Join(s.checkout, "cluster"))
	require.NoError(t, err)
	for _, file := range files {
		kubectl(strings.ReplaceAll(s.read(t, "cluster/"+file.Name()), "https://git.example.com/my-chain.git", url), "apply", "-f", "-")
	}
}

func (a applicationStatus) compares(commit string) bool {
	return slices.Equal(slices.Compact(a.Sync.Revisions), []string{commit})
}

func (argoCD) result(t *testing.T, s *gitOpsSite) commitResult {
	switch status := objectStatus[applicationStatus](t, s, applications, "argocd", "chain"); {
	case !status.compares(s.head) || status.Sync.Status != "Synced":
		return commitUnseen
	case status.Health.Status == "Healthy":
		return commitHealthy
	case status.Health.Status == "Degraded":
		return commitFailed
	}
	return commitInProgress
}

func (a argoCD) applied(t *testing.T, s *gitOpsSite) bool { return a.result(t, s) != commitUnseen }

func (argoCD) report(t *testing.T, s *gitOpsSite) string {
	return string(objectStatus[json.RawMessage](t, s, applications, "argocd", "chain"))
}
