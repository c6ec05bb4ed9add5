//go:build e2e && adopt

package interactions

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/test/leaks"
)

// chartRelease is what a user downloads: a directory with the packaged chart and the plugin.
type chartRelease struct {
	dir   string
	helms string // a directory for each version of Helm
}

const chartArchive = "rollcall-1.2.3.tgz"

// chartPackage builds a release as make dist does, for this host's architecture only, and loads its image.
func chartPackage(t *testing.T) chartRelease {
	t.Helper()
	const image = "local.test/rollcall-release"
	r, work := chartRelease{dir: t.TempDir(), helms: t.TempDir()}, t.TempDir()
	inCheckout := func(args ...string) string {
		return execute(t, "", "env", append([]string{"--chdir=../.."}, args...)...)
	}
	native, archive := filepath.Join(work, "native"), filepath.Join(work, "image.tar")
	inCheckout("images/rollcall/image.sh", "bin", "--tag", image+":v1.2.3", "--oci", native)
	index := inCheckout("go", "-C", "images/build", "run", "./cmd/image", "index", "--tag", image+":v1.2.3", "--oci", archive, native)
	digest := regexp.MustCompile(`sha256:[0-9a-f]{64}`).FindString(index)
	inCheckout("go", "run", "./tools/dist", "-image", image, "-digest", digest, "-version", "v1.2.3", "-output", work)
	execute(t, "", "cluster", clusterArgs("load", archive)...)
	execute(t, "", "cp", filepath.Join(work, chartArchive), binary(t, "kubectl-rollcall"), r.dir)
	for _, name := range []string{"helm3", "helm4"} {
		require.NoError(t, os.Mkdir(filepath.Join(r.helms, name), 0o755))
		require.NoError(t, os.Symlink(strings.TrimSpace(inCheckout("test/tool.sh", name)), filepath.Join(r.helms, name, "helm")))
	}
	return r
}

// shell returns a function that runs a command line in the release's directory, outside the checkout.
func (r chartRelease) shell(n *network, helm string) func(t *testing.T, line string) string {
	return func(t *testing.T, line string) (output string) {
		t.Helper()
		path := strings.Join([]string{r.dir, filepath.Join(r.helms, helm), os.Getenv("PATH")}, ":")
		var err error
		done := make(chan struct{})
		go func() {
			defer close(done)
			output, err = tryExecute(t, "", "env", "--chdir="+r.dir, "PATH="+path, "sh", "-c", "exec 2>&1; "+line+" -n "+n.namespace)
		}()
		n.until(t, line, func() bool {
			select {
			case <-done:
				return true
			default:
				return false
			}
		})
		require.NoError(t, err)
		t.Logf("$ %s\n%s", line, output)
		return output
	}
}

// chartChain starts a devnet's validators, and leaves nothing of Rollcall in their namespace.
func chartChain(t *testing.T) *network {
	t.Helper()
	n := newNetwork(t, options{name: "chart"}, t.TempDir())
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := tryExecute(t, "", "kubectl", "-n", n.namespace, "get", "pods,jobs,workflows,events")
			t.Log(out)
		}
		n.delete(t)
	})
	n.apply(t, slices.DeleteFunc(n.manifest(t), func(o *unstructured.Unstructured) bool {
		return o.GetLabels()["app.kubernetes.io/name"] == "rollcall" || strings.HasPrefix(o.GetName(), "rollcall-network-")
	}))
	n.awaitHealthy(t)
	n.kubectl(t, "delete", "validatornetwork", n.namespace) // only the genesis Job needed it
	return n
}

// chartData identifies the objects that an uninstall must keep, and the running pods.
func (n *network) chartData(t *testing.T) string {
	t.Helper()
	const identities = `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid} {.metadata.deletionTimestamp}{"\n"}{end}`
	return n.kubectl(t, "get", "-o", identities, "-l", "app.kubernetes.io/name!=rollcall,owner!=helm", "secrets,configmaps,persistentvolumeclaims,roles,validatornetworks") +
		n.kubectl(t, "get", "-o", identities, "-l", validatorSelector, "pods")
}

func TestAdoptChartAndPluginOfAReleaseAlone(t *testing.T) {
	t.Parallel()
	r := chartPackage(t)
	n := chartChain(t)
	uninstall := func(t *testing.T, sh func(*testing.T, string) string) {
		t.Helper()
		data, status := n.chartData(t), n.resource(t).Status
		sh(t, "helm uninstall rollcall --wait")
		require.Empty(t, n.kubectl(t, "get", "-o", "name", "-l", "app.kubernetes.io/name=rollcall", "cronjobs,deployments,roles,serviceaccounts,workflowtemplates"))
		require.Equal(t, data, n.chartData(t))
		require.Len(t, n.resource(t).Status.Roster, n.validators)
		require.Equal(t, status.LastOperation, n.resource(t).Status.LastOperation)
		n.awaitHealthy(t)
	}

	// Helm 4, with Argo.
	sh := r.shell(n, "helm4")
	require.Contains(t, sh(t, "helm install rollcall ./"+chartArchive), "Operations run as Argo workflows")
	sh(t, "kubectl rollcall adopt --yes --network "+n.namespace)
	require.Contains(t, sh(t, "kubectl rollcall roll"), "workflow ")
	sh(t, "helm upgrade rollcall ./"+chartArchive+" --wait --set monitoring.enabled=true,settings.NO_PROXY=example.test")
	require.NotRegexp(t, ` (WRONG|unknown) `, sh(t, "kubectl rollcall doctor --report report.tar.gz"))
	chartRequireNoKey(t, n, execute(t, "", "tar", "-xzOf", filepath.Join(r.dir, "report.tar.gz")))
	uninstall(t, sh)

	// Helm 3, without Argo. The network and its Role are still there.
	sh = r.shell(n, "helm3")
	notes := sh(t, "helm install rollcall ./"+chartArchive+" --set argo.enabled=false")
	require.Contains(t, notes, "Operations run as Jobs")
	for _, role := range []string{"rollcall-viewer", "rollcall-operator", "rollcall-job-runner"} {
		n.kubectl(t, "create", "rolebinding", "ann-"+role, "--role="+role, "--user=ann")
	}
	require.Contains(t, sh(t, "kubectl rollcall roll validator-1 --as=ann"), "job ")
	sh(t, "helm upgrade rollcall ./"+chartArchive+" --wait --reset-then-reuse-values --set watcher.enabled=false")
	require.NotRegexp(t, ` (WRONG|unknown) `, sh(t, "kubectl rollcall doctor"))
	uninstall(t, sh)

	// The notes' command resumes automatic rollouts.
	require.Equal(t, "1000", n.kubectl(t, "get", "statefulset/validator", "-o", "jsonpath={.spec.updateStrategy.rollingUpdate.partition}"))
	sh(t, strings.Replace(regexp.MustCompile(`kubectl .* patch statefulset NAME .*`).FindString(notes), "NAME", "validator", 1))
	require.Equal(t, "0", n.kubectl(t, "get", "statefulset/validator", "-o", "jsonpath={.spec.updateStrategy.rollingUpdate.partition}"))
}

func chartRequireNoKey(t *testing.T, n *network, report string) {
	t.Helper()
	require.Contains(t, report, "release-lock", "the report has the log of the roll")
	secrets, err := n.kube.CoreV1().Secrets(n.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	searched := 0
	for _, s := range secrets.Items {
		forms := leaks.Forms(s.Name, s.Data)
		searched += len(forms)
		require.Empty(t, leaks.Find(map[string]string{"the report": report}, "", forms))
	}
	require.Positive(t, searched)
}

func TestAdoptChartTrialTakesOnlyTolerationsAndPullSecretsFromItsInput(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, options{name: "trial"}, t.TempDir())
	t.Cleanup(func() { n.delete(t) })
	repository, _, _ := strings.Cut(rollcallImage, ":")
	execute(t, "", strings.TrimSpace(execute(t, "", "../tool.sh", "helm4")), "install", "rollcall", "../../manifests/chart", "-n", n.namespace, "--create-namespace",
		"--set", "image.repository="+repository+",watcher.enabled=false,cronjob.enabled=false,imagePullSecrets[0].name=own")
	node := n.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[0].metadata.name}")

	for name, c := range map[string]struct{ input, toleration, pullSecret string }{
		"as find-machines writes it": {`{"tolerations":[{"key":"a","operator":"Exists"}],"imagePullSecrets":[{"name":"theirs"}]}`, "a", "theirs"},
		"with other fields":          {`{"tolerations":[{"key":"b","operator":"Exists"}],"hostname":"extra","serviceAccountName":"rollcall"}`, "b", "own"},
		// Escaped braces become a reference only after the input is parsed.
		"with a reference": {`{"imagePullSecrets":[{"name":"c\u007b\u007bworkflow.parameters.reason\u007d\u007d"}]}`, corev1.TaintNodeNotReady, "cworkflow.parameters.reason}}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			workflow := "trial-" + rand.String(5)
			execute(t, fmt.Sprintf(`---
{apiVersion: argoproj.io/v1alpha1, kind: Workflow, metadata: {name: %s}, spec: {workflowTemplateRef: {name: upgrade}, entrypoint: try-image,
  arguments: {parameters: [{name: machine, value: %[2]q}, {name: fallback, value: %[2]q}, {name: image, value: %q}, {name: pod, value: %s},
  {name: reason, value: '"}],"hostname":"extra","imagePullSecrets":[{"name":"d'}]}}}`, workflow, node, rollcallImage, strconv.Quote(c.input)),
				"kubectl", "-n", n.namespace, "create", "-f", "-")
			n.kubectl(t, "wait", "workflow/"+workflow, "--for=condition=Completed", "--timeout=5m")
			require.Equal(t, "Succeeded ", n.kubectl(t, "get", "workflow/"+workflow, "-o", "jsonpath={.status.phase} {.status.message}"))
			pods := n.listPods(t, workflowLabel+"="+workflow)
			require.Len(t, pods, 1)
			pod := pods[0].Spec
			require.Empty(t, pod.Hostname)
			require.Equal(t, "rollcall-try", pod.ServiceAccountName)
			require.Equal(t, c.toleration, pod.Tolerations[0].Key)
			require.Equal(t, []corev1.LocalObjectReference{{Name: c.pullSecret}}, pod.ImagePullSecrets)
		})
	}
}
