//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// These examples have a devnet of their own, because they leave it with a stopped member.
func guideTranscripts(t *testing.T, n *network) {
	plugin, jobs := recorder{network: n}, recorder{n, []string{"--without-argo"}}

	plugin.record(t, "rbac", fault.OK, "rbac --apply")
	plugin.record(t, "roll-job", fault.OK, "roll validator-0 --without-argo")
	plugin.record(t, "follow", fault.OK, "follow job/"+n.resource(t).Status.LastOperation.Run.Name)

	backup := filepath.Join(n.dir, "demo.yaml")
	plugin.record(t, "backup", fault.OK, "backup --without-keys --to "+backup)
	n.kubectl(t, "patch", "vnet", n.namespace, "--type=merge", "-p", `{"spec": {"safety": {"signedBlocks": 7}}}`)
	plugin.record(t, "restore", fault.OK, "restore "+backup+" --yes")
	require.NoError(t, os.WriteFile(backup, []byte(strings.Replace(readFile(t, backup), "validators: 4", "validators: 5", 1)), 0o600))
	plugin.record(t, "restore-refused", fault.Config, "restore "+backup)

	jobs.record(t, "scale-refused", fault.Config, "scale 3")
	jobs.record(t, "remove-refused", fault.Config, "remove validator-2")
	jobs.record(t, "rotate-unchanged", fault.OK, "rotate validator-2")
	jobs.record(t, "handover-refused", fault.Config, "handover validator-2")
	jobs.record(t, "replace", fault.OK, "replace validator-2")

	forceScale(t, n.namespace, "statefulset/validator", 4) // one of the four members stops
	n.kubectl(t, "wait", "--for=delete", "pod/validator-4", "--timeout=5m")
	jobs.record(t, "roll-refused", fault.Refused, "roll validator-1")
	jobs.record(t, "resync-refused", fault.Refused, "resync validator-1 --yes")
}

func keyChangeTranscripts(t *testing.T, n *network) {
	signer := signerBinary(t)
	jobs := recorder{n, []string{"--without-argo"}}

	key := newKey(t, privateEntry)
	n.replaceKey(t, 2, privateEntry, key)
	jobs.record(t, "rotate", fault.OK, "rotate validator-2")
	require.Contains(t, n.validatorSet(t), parseKey(t, key).Address)

	n.replaceKey(t, 2, publicEntry, parseKey(t, key).Public)
	p := n.submit(t, "handover", validator(2), "--without-argo")
	var minHeight int64
	n.during(t, p, "the minimum signing height", func() bool {
		if transition := n.rosterEntry(t, 2).Transition; transition != nil {
			minHeight = transition.MinSigningHeight
		}
		return minHeight > 0
	})
	n.startSigner(t, signer, 2, key, minHeight)
	n.requireExit(t, p, fault.OK)
	jobs.compare(t, "handover", "handover validator-2", p.output.String())
	recorder{network: n}.record(t, "status-signer", fault.OK, "status")
	recordReplicaGuard(t, n)
}

func recordReplicaGuard(t *testing.T, n *network) {
	t.Helper()
	const command = "scale statefulset/validator --replicas=2"
	p := background(t, exec.CommandContext(t.Context(), "kubectl", append(strings.Fields(command), "-n", n.namespace)...))
	require.NotEqual(t, fault.OK, n.exitCode(t, p))
	recorder{network: n}.keep(t, "replica-guard", "kubectl "+command, p.output.String())
}
