//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/rollcall-dev/rollcall/test/leaks"
)

func releasedChartAndPlugin(t *testing.T, n *network) {
	r := chartPackage(t)
	chartChain(t, n, n.manifest(t))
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
	chartRequireChecked(t, sh(t, "kubectl rollcall doctor --report report.tar.gz"))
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
	chartRequireChecked(t, sh(t, "kubectl rollcall doctor"))
	uninstall(t, sh)

	// The guide's commands resume automatic rollouts.
	require.Equal(t, "1000", n.kubectl(t, "get", "statefulset/validator", "-o", "jsonpath={.spec.updateStrategy.rollingUpdate.partition}"))
	resume := n.guideBlock(t, "upgrade-rollcall.md", "Restore the update strategy", "sh")
	sh(t, strings.NewReplacer("NETWORK", n.resourceName(), "NAME", "validator").Replace(strings.TrimSpace(resume)))
	require.Equal(t, "0", n.kubectl(t, "get", "statefulset/validator", "-o", "jsonpath={.spec.updateStrategy.rollingUpdate.partition}"))
}

// chartRequireChecked requires that doctor could make every check but that of the zones, which the embedded cluster lacks.
func chartRequireChecked(t *testing.T, output string) {
	t.Helper()
	for line := range strings.Lines(output) {
		if !strings.Contains(line, "loss of a zone") {
			require.NotContains(t, line, " unknown ", output)
		}
	}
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

// The trial of an image takes only tolerations and pull secrets from its input.
func imageTrialInput(t *testing.T, n *network) {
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
