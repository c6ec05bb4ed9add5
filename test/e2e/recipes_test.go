//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
)

// guideBlock returns the first code block in a language below a heading of a guide, for the network's namespace.
func (n *network) guideBlock(t *testing.T, guide, heading, language string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)\n###? " + heading + "\n.*?```" + language + "\n(.*?)```").FindStringSubmatch(readFile(t, "../../docs/guides/"+guide))
	require.NotNil(t, block, "%s has no %s block below %q", guide, language, heading)
	return strings.ReplaceAll(block[1], "my-chain", n.namespace)
}

// scheduledBackup runs the guide's CronJob and the command of its crontab once each.
func scheduledBackup(t *testing.T, n *network) {
	dir := t.TempDir()
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	block := func(language string) string {
		return strings.ReplaceAll(n.guideBlock(t, "backup-and-restore.md", "Schedule a backup", language), "age1...", identity.Recipient().String())
	}
	sh := func(script string) string {
		return execute(t, "", "env", "--chdir="+dir, "HOME="+dir, "sh", "-ec", script)
	}
	key := write("key.txt", identity.String())
	requireRestorable := func(file string) {
		document, err := backup.Parse([]byte(readFile(t, file)), file)
		require.NoError(t, err)
		require.NotNil(t, document.Keys)
		for ordinal := range n.candidates {
			require.Contains(t, document.Keys.Secrets, n.secret(t, ordinal).Name)
		}
		n.rollcall(t, "restore", file, "--identity", key, "--yes") // compares the decrypted keys with the Secrets
	}

	execute(t, `{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
		"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}`, "kubectl", "-n", n.namespace, "create", "-f", "-")
	repository, tag, _ := strings.Cut(rollcallImage, ":")
	helm := strings.TrimSpace(execute(t, "", "../tool.sh", "helm4"))
	applyText(t, execute(t, block("yaml"), helm, "template", "rollcall", "../../manifests/chart", "-n", n.namespace, "--values", "-",
		"--set", "image.repository="+repository+",image.tag="+tag, "--show-only", "templates/generated/scheduled-backup.yaml"))
	output := sh(block("sh"))
	require.Contains(t, output, fmt.Sprint(n.candidates, " consensus keys"))
	require.NotContains(t, output, "no consensus key")
	require.Equal(t, "false", n.kubectl(t, "get", "cronjob/rollcall-backup", "-o", "jsonpath={.spec.suspend}"))
	pod := n.kubectl(t, "get", "pods", "-l", "batch.kubernetes.io/job-name=first-backup", "-o", "jsonpath={.items[0].metadata.name}")
	requireRestorable(write("demo.yaml", readFromBackupClaim(t, n, pod+".yaml")))

	crontab := regexp.MustCompile(`(?m)^(?:\S+ ){5}(kubectl .*)`).FindStringSubmatch(block("text"))
	require.NotNil(t, crontab)
	require.NotContains(t, crontab[1], "%", "cron ends a command at this character")
	sh(crontab[1])
	files, err := filepath.Glob(filepath.Join(dir, "backup-????-??-??.yaml"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	requireRestorable(files[0])
}

// readFromBackupClaim reads a file through a busybox pod, as the guide describes.
func readFromBackupClaim(t *testing.T, n *network, file string) string {
	t.Helper()
	image := loadImage(t, "with-shell", binary(t, "demo-chain"), withBusybox(t))
	execute(t, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "reader"}, "spec": {
		"terminationGracePeriodSeconds": 1,
		"securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
		"volumes": [{"name": "backup", "persistentVolumeClaim": {"claimName": "backups"}}],
		"containers": [{"name": "reader", "image": %q, "command": ["busybox", "sleep", "3600"],
			"securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
			"volumeMounts": [{"name": "backup", "mountPath": "/backup"}]}]}}`, image), "kubectl", "-n", n.namespace, "create", "-f", "-")
	n.kubectl(t, "wait", "pod/reader", "--for=condition=Ready", "--timeout=5m")
	return n.kubectl(t, "exec", "reader", "--", "busybox", "cat", "/backup/"+file)
}

// helmUpgrade upgrades the chart of the previous release with the guide's commands.
func helmUpgrade(t *testing.T, n *network) {
	release := chartPackage(t)
	sh := release.shell(n, "helm4")
	installPreviousChart(t, n, sh)
	pods := n.podUIDs(t)

	commands := regexp.MustCompile(`(?m)^(?:kubectl|helm) [^#\n]*`).FindAllString(n.guideBlock(t, "upgrade-rollcall.md", "Upgrade", "sh"), -1)
	require.Len(t, commands, 4)
	var doctor string
	for _, command := range commands {
		doctor = sh(t, "VERSION=1.2.3; "+command)
	}

	image := regexp.MustCompile(`all templates use (local\.test/rollcall-release@sha256:\w+)`).FindStringSubmatch(doctor)
	require.NotNil(t, image, doctor)
	require.Equal(t, image[1], n.kubectl(t, "get", "deployment/rollcall-watch", "-o", "jsonpath={.spec.template.spec.containers[0].image}"))
	cronJobs, err := n.kube.BatchV1().CronJobs(n.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	require.NotEmpty(t, cronJobs.Items)
	for _, c := range cronJobs.Items {
		require.Equal(t, image[1], c.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Image, "the image of CronJob %s", c.Name)
	}
	require.Equal(t, "example.test", n.kubectl(t, "get", "configmap/rollcall-settings", "-o", "jsonpath={.data.NO_PROXY}"), "a value of the installation")
	n.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=5m")
	n.installed.plugin = filepath.Join(release.dir, "kubectl-rollcall")
	n.outputOf(t, fault.OK, "verify")
	n.awaitHealthy(t)
	require.Equal(t, pods, n.podUIDs(t), "pods after the upgrade")
}

// installPreviousChart starts a chain, and adopts it with the CRDs, the chart and the plugin of the previous release.
func installPreviousChart(t *testing.T, n *network, sh func(*testing.T, string) string) {
	t.Helper()
	dir, err := previousDir()
	require.NoError(t, err)
	execute(t, "", "cluster", clusterArgs("load", filepath.Join(dir, "rollcall.tar"), filepath.Join(dir, "rollcall-node.tar"))...)
	execute(t, "", "kubectl", "apply", "--server-side", "-k", filepath.Join(dir, "manifests", "crds"))
	execute(t, "", "kubectl", "wait", "--for=condition=Established", "crds", "--all")
	n.installed = rollcallRelease{filepath.Join(dir, "bin", "kubectl-rollcall"), previousImage, previousNodeImage}
	chartChain(t, n, n.manifest(t))

	// A packaged chart has its image in its defaults. An image in the release's values would survive the upgrade.
	chart := t.TempDir()
	require.NoError(t, os.CopyFS(chart, os.DirFS(filepath.Join(dir, "manifests", "chart"))))
	repository, tag, _ := strings.Cut(previousImage, ":")
	execute(t, "", "sed", "-i", "-e", "s|^  repository: .*|  repository: "+repository+"|", "-e", "s|^appVersion: .*|appVersion: "+tag+"|",
		filepath.Join(chart, "values.yaml"), filepath.Join(chart, "Chart.yaml"))
	sh(t, "helm install rollcall "+chart+" --set settings.NO_PROXY=example.test")
	n.rollcall(t, "adopt", "--yes", "--network", n.namespace)
	n.until(t, "the watcher's first reconciliation", func() bool { return n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
	require.Equal(t, previousImage, n.kubectl(t, "get", "deployment/rollcall-watch", "-o", "jsonpath={.spec.template.spec.containers[0].image}"))
}
