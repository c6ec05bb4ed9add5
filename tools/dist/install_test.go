//go:build integration

package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// cluster is an API server and what people type.
type cluster struct {
	t *testing.T
	*kubetest.ControlPlane
}

func (c cluster) kubectl(input string, args ...string) (string, error) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "kubectl", append([]string{"--kubeconfig", c.Kubeconfig()}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c cluster) ok(input string, args ...string) {
	c.t.Helper()
	out, err := c.kubectl(input, args...)
	require.NoError(c.t, err, out)
}

func (c cluster) doctor(namespace string) (string, fault.Code) {
	c.t.Helper()
	return c.plugin("-n", namespace, "doctor", "--verbose")
}

// plugin returns the standard output and the exit code of a command of kubectl rollcall.
func (c cluster) plugin(args ...string) (string, fault.Code) {
	c.t.Helper()
	var out bytes.Buffer
	cmd := cli.Command()
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append([]string{"--kubeconfig", c.Kubeconfig()}, args...))
	err := cmd.ExecuteContext(c.t.Context())
	return out.String(), fault.CodeOf(err)
}

// says waits until the doctor's word has all lines: quotas and accounts are the
// controllers' work.
func (c cluster) says(namespace string, lines ...string) {
	c.t.Helper()
	c.saysTo([]string{"-n", namespace}, lines...)
}

func (c cluster) saysTo(flags []string, lines ...string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		out, _ := c.plugin(append([]string{"doctor", "--verbose"}, flags...)...)
		for _, l := range lines {
			assert.Regexp(t, l, out)
		}
	}, time.Minute, 500*time.Millisecond)
}

// An empty cluster without Argo, and kubectl as people have it.
func TestInstallationOnAnEmptyCluster(t *testing.T) {
	// It is not parallel, so that it runs before the other tests install the CRDs.
	c := cluster{t, kubetest.Start(t)}
	install, argo := files(t)
	c.says("default", `CRDs +failed +validatornetworks is not installed`, `fix: kubectl rollcall new definitions`)

	cronJobs := []string{"reconcile", "verify", operation.Scale}
	for _, o := range operation.All {
		cronJobs = append(cronJobs, string(o.Name))
	}
	c.ok(string(file(t, "crds.yaml")), "apply", "--server-side", "-f", "-")
	for _, namespace := range []string{"rollcall", "my-chain"} {
		c.ok("", "create", "namespace", namespace)
		text := strings.ReplaceAll(string(install), "rollcall # namespace", namespace)
		for range 2 {
			c.ok(text, "apply", "-f", "-")
		}
		jobs, err := kubernetes.NewForConfigOrDie(c.Config()).BatchV1().CronJobs(namespace).List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		var names []string
		for _, j := range jobs.Items {
			names = append(names, j.Name)
		}
		require.ElementsMatch(t, cronJobs, names)
	}
	out, err := c.kubectl(string(argo), "apply", "-f", "-")
	require.Error(t, err)
	require.Contains(t, out, `no matches for kind "WorkflowTemplate"`)

	c.says("my-chain", `network +failed +there is no ValidatorNetwork in namespace my-chain`, `fix: .*kubectl rollcall -n my-chain adopt`,
		`CRDs +ok`, `job templates +ok`, `volumes +info +no StorageClass is the default`, `permissions +ok `, `Argo +info +Argo Workflows is not installed`, `image pulls +ok`, `new pods +ok`)
	_, code := c.doctor("my-chain")
	require.Equal(t, fault.Config, code, "something is missing")

	c.ok("", "-n", "my-chain", "create", "quota", "q", "--hard=limits.cpu=20")
	c.says("my-chain", `new pods +failed .*must specify limits.cpu`, `fix: .*LimitRange with defaults`)
	c.ok(block(t, "Quotas and limit ranges"), "-n", "my-chain", "apply", "-f", "-")
	c.says("my-chain", `new pods +ok`)

	c.ok("", "-n", "my-chain", "patch", "serviceaccount", "rollcall", "-p", `{"imagePullSecrets":[{"name":"registry"}]}`)
	c.says("my-chain", `image pulls +failed .*rollcall references the pull secret registry, which does not exist; .*rollcall-watch has no pull secret`)
	c.ok("", "-n", "my-chain", "create", "secret", "docker-registry", "registry", "--docker-server=r.example", "--docker-username=u", "--docker-password=p")
	c.ok("", "-n", "my-chain", "patch", "serviceaccount", "rollcall", "rollcall-reconcile", "rollcall-watch", "rollcall-restore",
		"-p", `{"imagePullSecrets":[{"name":"registry"}]}`)
	c.says("my-chain", `image pulls +ok`)

	// The manual's way to remove it.
	c.ok("", "-n", "rollcall", "delete", "cronjob,deployment,rolebinding,role,serviceaccount,configmap", "-l", "app.kubernetes.io/name=rollcall")
	c.says("rollcall", `permissions +failed +ServiceAccount rollcall/rollcall does not exist`, `fix: install Rollcall in this namespace`)

	// As after a helm upgrade, which leaves the CRDs alone.
	c.ok("", "patch", "crd", "validatornetworks.rollcall.dev", "--type=json", "-p",
		`[{"op": "remove", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/upgrades"}]`)
	c.says("my-chain", `CRDs +failed +the CRDs are older than this plugin, and lack ValidatorNetwork.spec.upgrades\n`)
	c.ok(string(file(t, "crds.yaml")), "apply", "--server-side", "--force-conflicts", "-f", "-")
	c.says("my-chain", `CRDs +ok`)

	c.ok("", "create", "namespace", "prefixed")
	c.ok("", "-n", "prefixed", "create", "serviceaccount", "staging-rollcall")
	c.says("prefixed", `permissions +failed +ServiceAccount prefixed/rollcall does not exist`, `fix: ServiceAccount staging-rollcall exists, .*namePrefix`)
}

// block is the first YAML block below a headline of the manual.
func block(t *testing.T, headline string) string {
	t.Helper()
	raw, err := os.ReadFile("../../docs/guides/cluster-requirements.md")
	require.NoError(t, err)
	_, text, ok := strings.Cut(string(raw), "# "+headline+"\n")
	require.True(t, ok, headline)
	_, text, ok = strings.Cut(text, "```yaml\n")
	require.True(t, ok, headline)
	text, _, _ = strings.Cut(text, "```")
	return text
}
