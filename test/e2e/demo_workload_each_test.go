//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// firstOfEach is validator-0's pod in a demo with a workload for each validator.
const firstOfEach = "validator-0-node-0"

// workloadForEach needs a demo of its own, with a workload for each validator. There Rollcall
// works by workflows as anywhere, and Helm brings and takes a validator.
func workloadForEach(t *testing.T, d *demo) {
	d.scene(t, "remove takes out the second of five", func(t *testing.T) string {
		from := d.chain().heightNow(t)
		d.runNamed(t, "remove", "validator-1")
		record := d.requireSign(t, 4)
		require.Equal(t, []string{"validator-1"}, record.Spec.Retired)
		pause := longestPause(d.chain().blocks(t, from, d.chain().heightNow(t)))
		d.requireQuorumKept(t, from)
		return fmt.Sprintf("longest pause %.1f s", pause.Seconds())
	})

	// From here on somebody else makes the workloads.
	d.patch(t, "vnet/"+networkName, m{"spec": m{"workload": m{"template": nil}}})
	const release = "validator-5"
	d.scene(t, "a scale-up waits for the release that is installed meanwhile", func(t *testing.T) string {
		w := d.submit(t, "scale-up", 5, "network="+networkName)
		out, code := d.helm(t, "install", release, d.chart(t))
		require.Zero(t, code, out)
		w.wait(t).succeeded(t)
		record := d.requireSign(t, 5)
		i := slices.IndexFunc(record.Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.Name == release })
		require.True(t, record.Status.Roster[i].Signing, "%+v", record.Status.Roster)
		return release + " signs"
	})

	d.scene(t, "helm uninstall of a signing validator is refused", func(t *testing.T) string {
		d.kubectl(t, "annotate", "vnet/"+networkName, "rollcall.dev/disposable-")
		eventually(t, requestLimit, "the guard", func(ctx context.Context) (bool, string) {
			err := d.kube.AppsV1().StatefulSets(namespace).Delete(ctx, release+"-node", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})
			return statusOf(err).Code == 403, fmt.Sprint("a deletion would end with ", err)
		})
		out, code := d.helm(t, "uninstall", release, "--no-hooks", "--debug") // without, Helm keeps the reason
		require.NotZero(t, code, out)
		require.Contains(t, out, "first run: kubectl rollcall -n "+namespace+" --network "+networkName+" remove "+release)

		// The hook is refused too, as long as five are the fewest that there may be.
		d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"minValidators": 5}}})
		out, code = d.helm(t, "uninstall", release, "--timeout", "5m")
		require.NotZero(t, code, out)
		d.patch(t, "vnet/"+networkName, m{"spec": m{"safety": m{"minValidators": 4}}})
		d.requireSign(t, 5)
		return "by the guard and by the hook; all five sign"
	})

	d.scene(t, "helm uninstall takes the validator out first", func(t *testing.T) string {
		out, code := d.helm(t, "uninstall", release, "--timeout", "5m")
		require.Zero(t, code, out)
		record := d.requireSign(t, 4)
		require.Contains(t, record.Spec.Retired, release)
		_, err := d.kube.AppsV1().StatefulSets(namespace).Get(request(t), release+"-node", metav1.GetOptions{})
		require.EqualValues(t, 404, statusOf(err).Code, "%v", err)
		return "4 sign, and the release is gone"
	})
}

// requireSign checks that n validators are in the set and sign, and returns the record.
func (d *demo) requireSign(t *testing.T, n int) *v1alpha1.ValidatorNetwork {
	t.Helper()
	d.requireFree(t, networkName)
	head := d.chain().heightNow(t)
	require.Len(t, d.chain().validators(t, head), n, "the set at height %d", head)
	d.settledChain(t, n)
	record := d.resource(t)
	require.EqualValues(t, n, record.Status.Signing)
	return record
}

// helm runs a command of Helm 4.
func (d *demo) helm(t *testing.T, args ...string) (output string, code int) {
	t.Helper()
	path, err := exec.CommandContext(t.Context(), filepath.Join(d.root, "test", "tool.sh"), "helm4").Output()
	require.NoError(t, err)
	return d.command(t, strings.TrimSpace(string(path)), append([]string{"--namespace", namespace}, args...)...)
}

// chart writes a chart with a node as the demo has it and the documented hook. A release
// is called like its validator.
func (d *demo) chart(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	objects := strings.Split(d.ok(t, "kubectl", "kustomize", "manifests/overlays/demo-each/node"), "\n---\n")
	i := slices.IndexFunc(objects, func(o string) bool { return strings.Contains(o, "\nkind: StatefulSet\n") })
	require.GreaterOrEqual(t, i, 0)
	hook, err := os.ReadFile(filepath.Join(d.root, "manifests", "helm", "remove-first.yaml"))
	require.NoError(t, err)
	write("Chart.yaml", "apiVersion: v2\nname: node\nversion: 0.1.0\n")
	write("values.yaml", "rollcallImage: local.test/rollcall:dev\n")
	write("templates/node.yaml", strings.ReplaceAll(objects[i], "validator-0", "{{ .Release.Name }}"))
	write("templates/remove-first.yaml", string(hook))
	return dir
}
