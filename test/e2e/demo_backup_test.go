//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
)

// restoreNamespace deletes the demo's namespace, and restores it from a backup.
func restoreNamespace(t *testing.T, d *demo) {
	d.scene(t, "workflows back up to a volume and a ConfigMap, and read it back", func(t *testing.T) string {
		d.at(t, 6)
		before := d.resource(t)
		d.create(t, map[string]any{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": m{"name": "backups"},
			"spec": m{"accessModes": []string{"ReadWriteOnce"}, "resources": m{"requests": m{"storage": "1Mi"}}}})
		var said []string
		for _, place := range [][]string{{"/backup/demo.yaml", "claim=backups"}, {"configmap/rollcall-backup", "claim="}} {
			d.runTemplate(t, "backup-state", "to="+place[0], place[1], "withoutKeys=true", "network="+networkName).succeeded(t)
			o := d.runTemplate(t, "restore-state", "from="+place[0], place[1], "dryRun=true").succeeded(t)
			said = append(said, o.step(t, "restore-state").Message)
		}
		require.Equal(t, before.ResourceVersion, d.resource(t).ResourceVersion, "a dry run restores nothing")
		return strings.Join(said, "; ")
	})
	d.scene(t, "backup, delete the namespace, restore, scale-up: the same validators sign", func(t *testing.T) string {
		const n = 6
		d.at(t, n)
		addresses := map[int32]string{}
		for _, e := range d.resource(t).Status.Roster {
			addresses[e.Ordinal] = e.Address
		}
		id, err := age.GenerateHybridIdentity()
		require.NoError(t, err)
		dir := folder(t)
		file, identity := filepath.Join(dir, "backup.yaml"), filepath.Join(dir, "key.txt")
		require.NoError(t, os.WriteFile(identity, []byte(id.String()), 0o600))
		said := d.ok(t, "kubectl", "rollcall", "-n", namespace, "backup", "--to", file, "--recipient", id.Recipient().String())

		d.requireAudit(t)
		d.audit = &audit{} // the restored chain begins at its genesis
		d.ok(t, "kubectl", "delete", "namespace", namespace, "--timeout=5m")
		// What was applied, submitted and created for it is gone with it, volumes too.
		eventually(t, time.Minute, "nothing left", func(context.Context) (bool, string) {
			left := d.ok(t, "kubectl", "get", "pv,clusterroles,clusterrolebindings,validatingadmissionpolicies,workflows,jobs,pods", "-A", "-o",
				`jsonpath={range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name} {.spec.claimRef.namespace}{"\n"}{end}`)
			lines := slices.DeleteFunc(strings.Split(left, "\n"), func(line string) bool { return !strings.Contains(line, namespace) })
			return len(lines) == 0, strings.Join(lines, "; ")
		})
		d.ok(t, "kubectl", "apply", "--server-side", "-f", "manifests/overlays/demo/namespace.yaml")
		diff := d.ok(t, "kubectl", "rollcall", "-n", namespace, "restore", file, "--identity", identity, "--yes")
		require.Contains(t, diff, fmt.Sprintf("with %d validators", n))
		d.ok(t, "env", "RECONCILE=false", "test/demo/demo.sh", "up")

		d.unwatched(t)
		d.run(t, "scale-up", n, "network="+networkName).succeeded(t)
		seen := d.requireSigning(t, n)
		for _, e := range d.resource(t).Status.Roster {
			require.Equal(t, addresses[e.Ordinal], e.Address, "validator %d", e.Ordinal)
		}
		return fmt.Sprintf("%s; %s", seen, clip(said))
	})
}

// runTemplate submits a workflow template and waits for the run's end.
func (d *demo) runTemplate(t *testing.T, template string, parameters ...string) outcome {
	t.Helper()
	args := []string{"submit", "-n", namespace, "-o", "name", "--from", "workflowtemplate/" + template}
	for _, p := range parameters {
		args = append(args, "-p", p)
	}
	return d.named(t, d.ok(t, "argo", args...)).wait(t)
}
