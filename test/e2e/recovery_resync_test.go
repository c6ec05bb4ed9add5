//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

func recoveryResync(t *testing.T, n *network, ordinal int, flags ...string) *invocation {
	t.Helper()
	return n.submit(t, append([]string{"resync", validator(ordinal), "--yes", "--without-argo"}, flags...)...)
}

// recoveryMayJail allows a jailing: the time for which a test leaves a validator broken depends on
// the machine.
func recoveryMayJail(t *testing.T, n *network, ordinal int) (address string) {
	t.Helper()
	address = n.rosterEntry(t, ordinal).Address
	n.audit.plannedJails = append(n.audit.plannedJails, address)
	return address
}

// recoveryRequireRebuilt checks that a validator signs again, and that no request is left.
func recoveryRequireRebuilt(t *testing.T, n *network, ordinal int) {
	t.Helper()
	entry := n.rosterEntry(t, ordinal)
	require.Nil(t, entry.Transition)
	require.Contains(t, n.validatorSet(t), entry.Address)
	require.NotContains(t, n.kubectl(t, "get", "configmap", "chain-settings", "-o", "jsonpath={.data}"), nodeapi.ResyncEntry(validator(ordinal)))
	n.awaitHealthy(t)
}

const divergedValidator, divergedHeight = 3, 45

var divergedOptions = options{
	name: "diverged", jailAfter: 45, env: map[string]string{"DEMO_CHAIN_DIVERGE": fmt.Sprint(validator(divergedValidator), ":", divergedHeight)},
}

// One node computes another app hash, and its validator is jailed.
func resyncDivergedNode(t *testing.T, n *network) {
	const broken, height = divergedValidator, divergedHeight
	address, before := recoveryMayJail(t, n, broken), n.podUIDs(t)
	recoveryKeepsState(t, n, broken)
	n.until(t, "the blocks after the defect", func() bool { return n.audit.height > height+5 })
	n.reconcileUntil(t, "the drift Diverged", func() bool {
		c := meta.FindStatusCondition(n.resource(t).Status.Conditions, v1alpha1.ConditionDrifted)
		return c != nil && strings.Contains(c.Reason+c.Message, "Diverged")
	})
	n.query(t, "the jailing", func(ctx context.Context, node chainview.Node) error {
		if jailed, err := everJailed(ctx, node); !slices.Contains(jailed, address) {
			return errors.Join(err, errors.New("the validator is not jailed yet"))
		}
		return nil
	})
	require.Equal(t, before, n.podUIDs(t), "reconcile replaces no data")

	n.requireExit(t, recoveryResync(t, n, broken, "--keep-old"), fault.OK)
	require.Greater(t, recoveryEarliest(t, n, broken), int64(height))
	recoveryShell(t, n, broken, "test -d old-data/*/data/application.db")
	n.requireOnlyRestarted(t, before, broken)
	recoveryRequireRebuilt(t, n, broken)
}

// The workflow and the node are both killed during the state sync. Reconcile finishes the resync.
func killedResync(t *testing.T, n *network) {
	const broken = 2
	recoveryKeepsState(t, n, broken)
	recoveryTruncate(t, n, broken)
	damaged := n.pod(t, broken).UID

	p := n.submit(t, "resync", validator(broken), "--yes")
	var syncing *corev1.Pod
	n.during(t, p, "the state sync", func() bool {
		syncing = n.findPod(t, broken)
		if syncing == nil || syncing.UID == damaged || len(processesOf(t, syncing)) == 0 {
			return false
		}
		report := recoveryReports(t, n, broken).Sync
		return report != nil && slices.Contains([]nodeapi.ResyncPhase{nodeapi.StateSyncing, nodeapi.Verifying, nodeapi.Replaced}, report.Phase)
	})
	signalAll(processesOf(t, syncing), syscall.SIGKILL)
	n.killRun(t)
	require.NotNil(t, n.rosterEntry(t, broken).Transition)

	n.reconcileUntil(t, "the end of the resync", func() bool { return n.rosterEntry(t, broken).Transition == nil })
	require.Greater(t, recoveryEarliest(t, n, broken), int64(1))
	recoveryRequireRebuilt(t, n, broken)
}

func resyncDeletedClaim(t *testing.T, n *network) {
	const lost = 1
	recoveryMayJail(t, n, lost)
	deleted := n.height(t)
	n.kubectl(t, "delete", "pvc", "data-"+n.podName(lost), "--wait=false")
	n.deletePod(t, lost)

	p := recoveryResync(t, n, lost)
	n.during(t, p, "the transition", func() bool {
		transition := n.rosterEntry(t, lost).Transition
		if transition != nil {
			require.Greater(t, transition.MinSigningHeight, deleted)
		}
		return transition != nil
	})
	n.requireExit(t, p, fault.OK)
	recoveryRequireRebuilt(t, n, lost)
}

// The volume is too full even for the record of the request.
func resyncFullVolume(t *testing.T, n *network) {
	full := n.smallVolumes[0]
	recoveryMayJail(t, n, full)
	archive := recoveryArchive(t, n, 0)
	published := recoveryPublish(t, map[string][]byte{"good": archive})
	recoveryKeepsState(t, n, full)
	recoveryShell(t, n, full, "! cat /dev/zero >data/tx_index.db/filler")
	n.awaitPod(t, full, "to fail on its full volume", func(p *corev1.Pod) bool { return !isReady(p) })

	refused := recoveryResync(t, n, full, "--snapshot", published+"good")
	n.requireExit(t, refused, fault.Refused)
	require.Contains(t, refused.output.String(), "add --delete-first")
	recoveryShell(t, n, full, "test -e data/tx_index.db/filler")

	n.requireExit(t, recoveryResync(t, n, full, "--snapshot", published+"good", "--sha256", recoveryDigest(archive), "--delete-first"), fault.OK)
	recoveryShell(t, n, full, "test ! -e data/tx_index.db/filler")
	require.EqualValues(t, 1, recoveryEarliest(t, n, full), "the archive has every block")
	recoveryRequireRebuilt(t, n, full)
}

func refuseBadArchives(t *testing.T, n *network) {
	subject := n.smallVolumes[0]
	good := recoveryArchive(t, n, 0)
	damaged := slices.Clone(good)
	damaged[len(damaged)/2] ^= 0xff
	published := recoveryPublish(t, map[string][]byte{
		"good": good, "damaged": damaged, "truncated": good[:len(good)-4], "large": recoveryOversized(t), "other": recoveryOtherChain(t),
	})
	recoveryShell(t, n, subject, "touch data/tx_index.db/previous")
	recoveryKeepsState(t, n, subject)
	refuses := func(name, cause string) {
		p := recoveryResync(t, n, subject, "--snapshot", published+name)
		n.requireExit(t, p, fault.Refused)
		require.Contains(t, p.output.String(), cause)
		recoveryShell(t, n, subject, "test -e data/tx_index.db/previous && test ! -e snapshot.part")
	}

	n.awaitHealthy(t) // the other chain has taken CPU time from the nodes
	refuses("other", "belongs to another chain")
	recoveryRequireRebuilt(t, n, subject) // a healthy validator signs on with its data

	recoveryMayJail(t, n, subject)
	recoveryTruncate(t, n, subject)
	state := recoverySigningState(t, n, subject)
	refuses("damaged", "is damaged")
	refuses("truncated", "is truncated")
	refuses("large", "does not fit on the volume")
	require.Equal(t, state, recoverySigningState(t, n, subject))

	n.requireExit(t, recoveryResync(t, n, subject, "--snapshot", published+"good"), fault.OK)
	recoveryRequireRebuilt(t, n, subject)
}

// The pod starts the chain binary itself, with the configuration that rollcall-node has left on the
// volume.
func resyncPlainPod(t *testing.T, n *network) {
	const plain = 3
	n.installReconcile(t, "resync-job")
	n.kubectl(t, "patch", "statefulset", validator(plain)+"-node", "-p", `{"spec": {"template": {"spec": {"containers": [{
		"name": "node", "command": ["demo-chain", "start", "--home", "/data"], "readinessProbe": {"httpGet": {"path": "/health", "port": 26657}},
		"volumeMounts": [{"name": "secrets", "mountPath": "/tmp/keys", "readOnly": true}]}]}}}}`)
	n.rollcall(t, "roll", "--without-argo")
	good := recoveryArchive(t, n, 0)
	published := recoveryPublish(t, map[string][]byte{"good": good, "broken": recoveryBroken(t, good)})
	recoveryKeepsState(t, n, plain)
	recoveryRolledBack(t, n, plain, "the node fails on the new data", "--snapshot", published+"broken")

	recoveryMayJail(t, n, plain)
	recoveryTruncate(t, n, plain)

	require.NotEqual(t, fault.OK, n.exitCode(t, recoveryResync(t, n, plain)), "only rollcall-node can use state sync")
	n.requireExit(t, recoveryResync(t, n, plain, "--snapshot", published+"good"), fault.OK)
	recoveryShell(t, n, plain, "test ! -e old-data")
	recoveryRequireRebuilt(t, n, plain)
}

// The chain cannot spare any of three validators, so it pauses until the node has its new data.
func resyncWithPause(t *testing.T, n *network) {
	n.until(t, "a snapshot", func() bool { return n.audit.height > recoveryInterval+5 })
	before := n.podUIDs(t)
	n.requireExit(t, recoveryResync(t, n, 1), fault.Refused)
	require.Equal(t, before, n.podUIDs(t))

	n.audit.haltExpected = true
	n.requireExit(t, recoveryResync(t, n, 1, "--allow-pause"), fault.OK)
	require.Greater(t, recoveryEarliest(t, n, 1), int64(recoveryInterval))
	n.requireOnlyRestarted(t, before, 1)
	recoveryRequireRebuilt(t, n, 1)
}
