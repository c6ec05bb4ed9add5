//go:build integration && adopt

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// helm runs a real Helm in the installation's namespace.
func (in installation) helm(version string, args ...string) (string, error) {
	in.t.Helper()
	path, err := exec.CommandContext(in.t.Context(), "../../test/tool.sh", version).Output()
	require.NoError(in.t, err)
	out, err := exec.CommandContext(in.t.Context(), strings.TrimSpace(string(path)), append([]string{"--kubeconfig", in.Kubeconfig(), "-n", in.ns}, args...)...).CombinedOutput()
	return string(out), err
}

func writeTemp(t *testing.T, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func packagedChart(t *testing.T) string {
	t.Helper()
	archive, err := packageChart(release)
	require.NoError(t, err)
	return writeTemp(t, release.chartFile(), archive)
}

const sharedPolicies = `{apiVersion: v1, kind: LimitRange, metadata: {name: minimums}, spec: {limits: [{type: Container, min: {memory: 64Mi},
  default: {cpu: 500m, memory: 256Mi}, defaultRequest: {cpu: 10m, memory: 64Mi}}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: team}, spec: {hard: {pods: "10", limits.cpu: "20", limits.memory: 16Gi}}}`

// chartPolicy admits only pods with the common label and the settings of chartValues.
const chartPolicy = `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: %[1]s}, spec: {
  matchConstraints: {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}},
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]},
  validations: [{message: the pod lacks a required setting, expression: "
    object.metadata.labels['app.kubernetes.io/name'] == 'rollcall' && object.metadata.labels[?'team'].orValue('') == 'a'
    && object.metadata.annotations[?'owner'].orValue('') == 'ann'
    && (object.metadata.labels[?'app.kubernetes.io/component'].hasValue() || object.spec.securityContext.runAsUser == 2000
    && has(object.spec.affinity) == (object.spec.serviceAccountName != 'rollcall-try')
    && object.spec.containers.all(c, c.securityContext.?runAsGroup.orValue(0) == 3000))"}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: %[1]s}, spec: {policyName: %[1]s, validationActions: [Deny]}}`

const chartValues = `
podLabels: {team: a, app.kubernetes.io/name: ignored}
podAnnotations: {owner: ann}
podSecurityContext: {runAsUser: 2000}
securityContext: {runAsGroup: 3000}
affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: pool, operator: Exists}]}}]}}
`

const restrictedValidator = `containers: [{name: node, image: none, args: [start, --home, /data], volumeMounts: [{name: data, mountPath: /data}],
  securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}], volumes: [{name: data, persistentVolumeClaim: {claimName: data-validator-0}}],
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}`

// No kubelet runs the pods, so this test covers permissions and admission, and no operation.
func TestSharedClusterAdmitsAnAdminAndEveryPod(t *testing.T) {
	t.Parallel()
	in := newNamespace(t)
	in.serveArgo()
	in.output("label", "namespace", in.ns, "pod-security.kubernetes.io/enforce=restricted")
	in.apply(sharedPolicies)
	in.output("create", "rolebinding", "ann", "--clusterrole=admin", "--user=ann")
	in.statefulSet("validator", "", restrictedValidator)
	in.output("wait", "--for=create", "pod/validator-0", "--timeout=3m")
	in.apply(fmt.Sprintf(chartPolicy, in.ns))

	chart, ann := packagedChart(t), []string{"-n", in.ns, "--as=ann"}
	helm := func(version string, args ...string) {
		out, err := in.helm(version, append(args, "--kube-as-user=ann")...)
		require.NoError(t, err, out)
	}
	install := []string{"install", "rollcall", chart, "--skip-crds", "--set",
		"argo.enabled=true,monitoring.enabled=true,ownWorkloads.enabled=true,resyncJob.enabled=true"}
	helm("helm3", install...)
	// These are the writes of adopt.
	in.ok(`---
{apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork, metadata: {name: net, namespace: `+in.ns+`}, spec: {validators: 1, safety: {minValidators: 1},
  stake: {amount: 1000000stake}, chain: {chainID: net-1, rpc: "http://{pod}:26657", options: {bech32Prefix: cosmos, denom: stake}},
  workload: {statefulSet: "{name}", names: [validator]}, keys: {secret: "{name}-0-keys"}}}`, "--as=ann", "create", "-f", "-")
	out, code := in.plugin(append(ann, "rbac", "--apply")...)
	require.Zero(t, code, out)
	in.apply(claim)
	in.addData()
	in.ok(block(t, "Network policies"), append(ann, "apply", "-f", "-")...)
	const tooSmall = `[^\n]*minimum memory usage per Container is 64Mi`
	in.saysTo(ann, `(?m)^permissions +ok`, `your permissions +ok`, `new pods +failed .*CronJob`+tooSmall, `new pods +failed .*WorkflowTemplate`+tooSmall,
		`new pods +failed .*Deployment rollcall-watch`+tooSmall, `helper pods +warning .*image pull`+tooSmall, `helper pods +warning .*resync Job.*lacks a required setting`)

	helm("helm3", "upgrade", "rollcall", chart, "--reuse-values", "-f", writeTemp(t, "values.yaml", []byte(block(t, "Pod settings")+chartValues)))
	in.saysTo(ann, `new pods +ok`, `helper pods +ok`)
	in.requireOnlyRollcallRemoved(func() { helm("helm3", "uninstall", "rollcall") })
	helm("helm4", install...)
	in.requireOnlyRollcallRemoved(func() { helm("helm4", "uninstall", "rollcall") })
}

func TestSharedCRDsSurviveAnOlderChart(t *testing.T) {
	t.Parallel()
	c := cluster{t, kubetest.Start(t, kubetest.Dedicated())}
	in := installation{c, c.NewNamespace(t, nil)}
	chartWithCRDs := func(edit *strings.Replacer) string {
		dir := filepath.Dir(writeTemp(t, "Chart.yaml", []byte("{apiVersion: v2, name: crds, version: 1.0.0}")))
		require.NoError(t, os.Mkdir(filepath.Join(dir, "crds"), 0o755))
		text, err := os.ReadFile("../../manifests/chart/crds/validatornetworks.rollcall.dev.yaml")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "crds", "network.yaml"), []byte(edit.Replace(string(text))), 0o600))
		return dir
	}
	current, older := chartWithCRDs(strings.NewReplacer()), chartWithCRDs(strings.NewReplacer(fmt.Sprintf(`crd-revision: "%d"`, v1alpha1.CRDRevision), `crd-revision: "1"`, "name: Wanted", "name: Older"))
	install := func(name, chart string, flags ...string) (column string) {
		out, _ := in.helm("helm4", append([]string{"install", name, chart}, flags...)...)
		t.Log(out)
		return in.output("get", "crd", "validatornetworks.rollcall.dev", "-o", "jsonpath={.spec.versions[0].additionalPrinterColumns[0].name}")
	}
	require.Equal(t, "Wanted", install("first", current))
	require.Equal(t, "Older", install("unguarded", older), "Helm 4 downgrades a CRD, which is why the guard exists")
	require.Equal(t, "Wanted", install("again", current))

	in.ok(string(file(t, "crds.yaml")), "apply", "--server-side", "-f", "-")
	require.Eventually(t, func() bool {
		out, _ := in.kubectl("", "annotate", "--dry-run=server", "crd", "validatornetworks.rollcall.dev", "rollcall.dev/crd-revision-")
		return strings.Contains(out, "the cluster has a newer version of this CRD")
	}, 2*time.Minute, time.Second)
	require.Equal(t, "Wanted", install("guarded", older, "--force-conflicts"))
}

// The control plane has no Kubernetes node, so no pod starts.
func TestSharedQuotaIsNotFilledByReconcilePodsThatCannotStart(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, "install-namespaced.yaml", "")
	require.True(t, in.can("rollcall-reconcile", "patch", "jobs"))
	pods, err := in.Admin().CoreV1().Pods(in.ns).Watch(t.Context(), metav1.ListOptions{LabelSelector: "rollcall.dev/operation=reconcile", ResourceVersion: "0", TimeoutSeconds: new(int64(1200))})
	require.NoError(t, err)
	defer pods.Stop()
	in.output("patch", "cronjob", "reconcile", "-p", `{"spec": {"schedule": "* * * * *"}}`)
	created, existing := 0, 0
	for event := range pods.ResultChan() {
		require.IsType(t, &corev1.Pod{}, event.Object)
		switch event.Type {
		case watch.Added:
			created, existing = created+1, existing+1
		case watch.Deleted:
			existing--
		}
		if created == 10 {
			break
		}
	}
	require.Equal(t, 10, created)
	assert.LessOrEqual(t, existing, 3)
}
