//go:build e2e

package e2e

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// runbookTranscripts causes the incident of each runbook, and records what the user sees.
func runbookTranscripts(t *testing.T, n *network) {
	reads, runs := recorder{network: n}, recorder{n, []string{"--without-argo"}}

	address := n.rosterEntry(t, 2).Address
	n.audit.plannedJails = []string{address}
	n.setImage(t, missingImage)
	n.deletePod(t, 2)
	n.setImage(t, n.image)
	n.until(t, "the jailing", func() bool { return !slices.Contains(n.validatorSet(t), address) })
	require.Contains(t, reads.record(t, "runbook-jailed", fault.OK, "status"), "1 jailed")
	require.Contains(t, runs.record(t, "runbook-unjail-refused", fault.Refused, "unjail validator-2"), "would jail it again")

	n.audit.haltExpected = true
	forceScale(t, n.namespace, "statefulset/validator", 3)
	n.until(t, "the halt", func() bool { return time.Since(n.audit.grewAt) > haltThreshold })
	require.Contains(t, reads.record(t, "runbook-halted", fault.OK, "status"), "Likely cause")
	recovery := n.submit(t, "recover", "--reason", "the chain is halted", "--yes")
	n.during(t, recovery, "the lock", func() bool { return n.resource(t).Status.LockHolder != "" })
	pids := processesOf(t, n.lastAttempt(t))
	signalAll(pids, syscall.SIGSTOP)
	runs.record(t, "runbook-lock-held", fault.LockBusy, "scale 5 --lock-wait 0s")
	signalAll(pids, syscall.SIGCONT)
	n.requireExit(t, recovery, fault.OK)
}
