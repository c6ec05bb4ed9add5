//go:build adopt

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/kustomize/api/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/tools/internal/kustomize"
)

var chart = filepath.Join(manifests, "chart")

// helm is a real Helm. Without a kubeconfig it is used only for commands that need no cluster.
type helm struct{ path, kubeconfig string }

func withEachHelm(t *testing.T, test func(*testing.T, helm)) {
	t.Helper()
	for _, name := range []string{"helm3", "helm4"} {
		t.Run(name, func(t *testing.T) {
			install := exec.CommandContext(t.Context(), "../../test/tool.sh", name)
			install.Stderr = os.Stderr
			path, err := install.Output()
			require.NoError(t, err)
			test(t, helm{path: strings.TrimSpace(string(path)), kubeconfig: os.DevNull})
		})
	}
}

func (h helm) try(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), h.path, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KUBECONFIG="+h.kubeconfig), &log
	out, err := cmd.Output()
	return string(out), log.String(), err
}

func (h helm) run(t *testing.T, args ...string) string {
	t.Helper()
	out, log, err := h.try(t, args...)
	require.NoError(t, err, "helm %s\n%s%s", strings.Join(args, " "), out, log)
	return out
}

func (h helm) template(t *testing.T, flags ...string) string {
	t.Helper()
	return h.run(t, append([]string{"template", "rollcall", chart, "-n", "net"}, flags...)...)
}

// byName returns the objects of a manifest as JSON, without what only the chart or kustomize adds.
func byName(t *testing.T, manifest string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, o := range kubetest.Decode(t, []byte(manifest)) {
		unstructured.RemoveNestedField(o.Object, "spec", "template", "metadata", "annotations", "rollcall.dev/values-checksum")
		if o.GroupVersionKind().Group == "admissionregistration.k8s.io" {
			o.SetNamespace("")
		}
		text, err := json.MarshalIndent(o.Object, "", " ")
		require.NoError(t, err)
		all[o.GetKind()+" "+o.GetName()] = string(text)
	}
	return all
}

// kustomizeComponents returns the components that kustomize offers too. Each has a boolean switch.
func kustomizeComponents() []component {
	return slices.DeleteFunc(slices.Clone(components), func(c component) bool { return filepath.Dir(c.dir) != "components" })
}

func TestTheChartRendersWhatKustomizeBuilds(t *testing.T) {
	var switches, dirs []string
	for _, c := range kustomizeComponents() {
		switches = append(switches, c.value+"=true")
		dirs = append(dirs, c.dir)
	}
	built := func(more ...string) map[string]string {
		objects, err := kustomize.Build(manifests, types.Kustomization{
			Namespace: "net", Resources: []string{"base"}, Components: slices.Concat(dirs, more),
			Images:   []types.Image{{Name: "rollcall", NewName: "ghcr.io/rollcall-dev/rollcall", NewTag: "dev"}},
			Replicas: []types.Replica{{Name: "rollcall-watch", Count: 2}}, // the default of values.yaml; the component omits the count
		})
		require.NoError(t, err)
		var documents []string
		for _, o := range objects {
			documents = append(documents, o.MustYaml())
		}
		return byName(t, strings.Join(documents, "---\n"))
	}
	for openshift, want := range map[string]map[string]string{"false": built(), "true": built("components/openshift")} {
		withEachHelm(t, func(t *testing.T, h helm) {
			got := byName(t, h.template(t, "--set", "argo.enabled=true,openshift.enabled="+openshift+","+strings.Join(switches, ",")))
			require.Len(t, got, len(want))
			for name := range want {
				require.Equal(t, want[name], got[name], name)
			}
		})
	}
}

func TestValues(t *testing.T) {
	withEachHelm(t, func(t *testing.T, h helm) {
		h.run(t, "lint", "--strict", chart)
		const argo, template = "--api-versions=argoproj.io/v1alpha1/WorkflowTemplate", "WorkflowTemplate roll"
		require.Contains(t, byName(t, h.template(t, argo)), template)
		require.NotContains(t, byName(t, h.template(t, argo, "--set", "argo.enabled=false")), template)
		require.NotContains(t, byName(t, h.template(t, "--api-versions=argoproj.io/v1alpha1")), template, "Argo CD alone")

		const operator, alerts = "--api-versions=monitoring.coreos.com/v1/PrometheusRule", "PrometheusRule rollcall"
		require.Contains(t, byName(t, h.template(t, operator, "--api-versions=monitoring.coreos.com/v1/PodMonitor")), alerts)
		require.NotContains(t, byName(t, h.template(t, operator)), alerts, "a cluster that would reject the PodMonitor")
		require.NotContains(t, byName(t, h.template(t)), alerts)

		for _, c := range kustomizeComponents() {
			source := "templates/generated/" + filepath.Base(c.dir) + ".yaml"
			require.Contains(t, h.template(t, argo, "--set", c.value+"=true"), source)
			require.NotContains(t, h.template(t, argo, "--set", c.value+"=false"), source)
		}

		const backup = "CronJob rollcall-backup"
		require.NotContains(t, byName(t, h.template(t)), backup)
		scheduled := byName(t, h.template(t, "--set-json", `backup={"schedule":"5 4 * * *","claim":"backups","recipients":["age1a","age1b"]}`))
		for _, field := range []string{`"schedule": "5 4 * * *"`, `"claimName": "backups"`, `"value": "age1a,age1b"`} {
			require.Contains(t, scheduled[backup], field)
		}

		all := byName(t, h.template(t, argo, "--set-json", `image={"repository":"r.example:5000/rollcall","tag":"v1"},nodeSelector={"pool":"ops"},`+
			`imagePullSecrets=[{"name":"registry"}],settings={"A":"{{ x }}\n- y: 'z'"},argo={"enabled":true,"instanceID":"1"}`))
		for _, name := range []string{"CronJob verify", "Deployment rollcall-watch", "WorkflowTemplate upgrade"} {
			require.Contains(t, all[name], `"r.example:5000/rollcall:v1"`, name)
			require.Contains(t, all[name], `"pool": "ops"`, name)
		}
		require.Equal(t, strings.Count(all["WorkflowTemplate upgrade"], `"sidecars"`), strings.Count(all["WorkflowTemplate upgrade"], `"pool"`), "all but the trial")
		require.Contains(t, all["WorkflowTemplate upgrade"], `controller-instanceid": "1"`)
		require.Contains(t, all["ServiceAccount rollcall-try"], `"registry"`)
		require.Contains(t, all["ConfigMap rollcall-settings"], `"A": "{{ x }}\n- y: 'z'"`)

		for value, cause := range map[string]string{
			"wacher.enabled=false": "wacher", "watcher.enabled=no": "watcher", "argo.enabled=maybe": "argo", "image.digest=abc": "digest",
			"image.repository=r.example/rollcall:v1": "repository", "gitopsGuard.enabled=true": "gitopsGuard",
		} {
			_, log, err := h.try(t, "template", "rollcall", chart, "--set", value)
			require.Error(t, err, value)
			require.Contains(t, log, cause)
		}
	})
}

func TestAnUninstallKeepsTheCRDsAndTheNetwork(t *testing.T) {
	withEachHelm(t, func(t *testing.T, h helm) {
		cp := kubetest.Start(t, kubetest.Dedicated())
		h.kubeconfig = cp.Kubeconfig()
		site := kubetest.Site{ControlPlane: cp, NS: cp.NewNamespace(t, nil)}
		require.Contains(t, h.run(t, "install", "rollcall", chart, "-n", site.NS), "Operations run as Jobs")
		site.CreateNetwork(t, "net", map[string]any{
			"chain": map[string]any{"chainID": "net-1", "rpc": "http://{pod}:26657"}, "stake": map[string]any{"amount": "1stake"},
		})
		h.run(t, "install", "rollcall", chart, "-n", "second", "--create-namespace")
		h.run(t, "upgrade", "rollcall", chart, "-n", site.NS, "--reset-then-reuse-values", "--set",
			"monitoring.enabled=true,ownWorkloads.enabled=true,keepReplicas.enabled=true")

		h.run(t, "uninstall", "rollcall", "-n", "second")
		h.run(t, "uninstall", "rollcall", "-n", site.NS, "--wait")
		kubetest.Get[v1alpha1.ValidatorNetwork](t, site.Objects(v1alpha1.NetworkResource), "net")
		jobs, err := cp.Admin().BatchV1().CronJobs(site.NS).List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		require.Empty(t, jobs.Items)
		requireHazardsMatchHelm(t, h, site)
	})
}

// requireHazardsMatchHelm checks that hazard.FindVolumeDeletionRisk predicts which claims helm uninstall deletes.
func requireHazardsMatchHelm(t *testing.T, h helm, site kubetest.Site) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "templates"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte("{apiVersion: v2, name: claims, version: 1.0.0}"), 0o600))
	names := []string{"plain", "annotated-later", "kept"}
	for _, name := range names {
		annotations := map[string]string{"kept": "helm.sh/resource-policy: keep"}[name]
		require.NoError(t, os.WriteFile(filepath.Join(dir, "templates", name+".yaml"), []byte("apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: "+name+
			", annotations: {"+annotations+"}}\nspec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n"), 0o600))
	}
	h.run(t, "install", "claims", dir, "-n", site.NS)
	out, err := exec.CommandContext(t.Context(), "kubectl", "--kubeconfig", h.kubeconfig, "-n", site.NS, "annotate", "pvc/annotated-later", "helm.sh/resource-policy=keep").CombinedOutput()
	require.NoError(t, err, "%s", out)
	claims, predicted := site.Admin().CoreV1().PersistentVolumeClaims(site.NS), map[string]bool{}
	for _, name := range names {
		claim, err := claims.Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		_, predicted[name] = hazard.FindVolumeDeletionRisk(claim, nil)
	}
	h.run(t, "uninstall", "claims", "-n", site.NS)
	for _, name := range names {
		claim, err := claims.Get(t.Context(), name, metav1.GetOptions{})
		require.Equal(t, predicted[name], apierrors.IsNotFound(err) || claim.DeletionTimestamp != nil, name)
	}
}
