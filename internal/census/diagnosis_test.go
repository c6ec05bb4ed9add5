package census

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

// reportsOf returns four sound nodes at height 50, after a change to the first so many.
func reportsOf(changed int, change func(*nodeReport)) (reports []nodeReport) {
	for i := range 4 {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "chain:v1"}}}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		r := nodeReport{
			name: fmt.Sprint("validator-", i), power: 100, pod: pod, node: &chain.Node{Height: 50, Peers: 3},
			inspection: chain.NodeInspection{Height: 50, AppHash: "AA"},
		}
		if i < changed {
			change(&r)
		}
		reports = append(reports, r)
	}
	return reports
}

func crashedWith(log string) func(*nodeReport) {
	return func(r *nodeReport) {
		r.node, r.inspection, r.log = nil, chain.NodeInspection{}, log
		r.pod.Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name: "node", LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 2, Message: log}},
		}}}
	}
}

func TestTheCauseOfAHalt(t *testing.T) {
	t.Parallel()
	withoutPod := func(r *nodeReport) { r.node, r.pod, r.inspection = nil, nil, chain.NodeInspection{} }
	for name, c := range map[string]struct {
		changed int
		change  func(*nodeReport)
		total   int64
		cause   diag.Reason
		message string
	}{
		"a plan in the state": {4, func(r *nodeReport) { r.inspection.Height, r.plannedUpgrade = 49, chain.Upgrade{Name: "v2", Height: 50} }, 400, CauseMissedUpgrade, `upgrade "v2" is missing`},
		"a plan in the log":   {4, crashedWith(`{"err":"UPGRADE \"v2\" NEEDED at height: 50"}`), 400, CauseMissedUpgrade, `upgrade "v2" is missing`},
		"a halt height":       {4, crashedWith("halt per configuration height 50 time 0"), 400, CauseHaltHeight, "halt height"},
		"a panic":             {4, func(r *nodeReport) { r.inspection.Height = 49 }, 400, CauseBinaryFails, "block 50 is stored but not executed"},
		"a crash loop":        {4, crashedWith("panic: nil map"), 400, CauseBinaryFails, "power 400 of 400"},
		"another app hash":    {2, crashedWith("wrong Block.Header.AppHash"), 400, CauseAppHash, "on validator-0, validator-1 (power 200 of 400)"},
		"missing pods":        {2, withoutPod, 400, CauseTooLittlePower, "on validator-0, validator-1 (power 200 of 400)"},
		"no peers":            {4, func(r *nodeReport) { r.node.Peers = 0 }, 400, CauseNoPeers, "no peer"},
		"no peers, and a crash that alone prevents a quorum": {4, func(r *nodeReport) {
			r.node.Peers = 0
			if r.name == "validator-0" {
				r.power = 150
				crashedWith("panic: nil map")(r)
			}
		}, 450, CauseBinaryFails, "on validator-0 (power 150 of 450)"},
		"a handover of a key that the quorum needs": {1, func(r *nodeReport) {
			r.node, r.power, r.starting, r.keyRemoved = nil, 150, true, true
		}, 450, CauseTooLittlePower, "a handover has removed the key on validator-0"},
		"a handover of the only peer of a node in block sync": {4, func(r *nodeReport) {
			if r.name == "validator-0" {
				r.power, r.node.CatchingUp, r.node.Peers = 700, true, 0
				return
			}
			r.node, r.starting, r.keyRemoved = nil, true, true
		}, 1000, CauseTooLittlePower, "a handover has removed the key on validator-1"},
		"another key in the Secret": {2, func(r *nodeReport) {
			r.node, r.starting, r.keyMismatchMessage = nil, true, "its Secret holds only the public key"
		}, 400, CauseKeyMismatch, "the staked key is missing on validator-0, validator-1"},
		"a stuck round":       {2, func(r *nodeReport) { r.inspection.Stuck = true }, 400, CauseStuckRound, "prevote step on validator-0, validator-1"},
		"external validators": {0, nil, 1000, CauseTooLittlePower, "only 400 of 1000"},
		"a harmless fault":    {1, withoutPod, 400, CauseUnknown, "show no fault"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := diagnose(reportsOf(c.changed, c.change), c.total)
			require.Equal(t, c.cause, d.Reason, d.Message)
			require.Contains(t, d.Message, c.message)
		})
	}
}

func TestNodesAreGroupedByTheirState(t *testing.T) {
	t.Parallel()
	d := diagnose(reportsOf(1, func(r *nodeReport) { r.inspection.AppHash, r.inspection.Round = "BB", 2 }), 400)
	require.Len(t, d.Groups, 2)
	require.Equal(t, "validator-1, validator-2, validator-3 (power 300 of 400): height 50, round 0, app hash AA, image chain:v1", d.DescribeGroup(d.Groups[0]))
	require.Equal(t, "validator-0 (power 100 of 400): height 50, round 2, app hash BB, image chain:v1", d.DescribeGroup(d.Groups[1]))
}

func TestWithoutANextBlockTheWeakerAppHashHasDiverged(t *testing.T) {
	t.Parallel()
	a, b := chain.NodeInspection{Height: 50, AppHash: "AA"}, chain.NodeInspection{Height: 50, AppHash: "BB"}
	inspected := map[int]chain.NodeInspection{0: a, 1: b, 2: {Height: 49, AppHash: "CC"}}
	require.Equal(t, "AA", competingAppHash(a, inspected, map[int]int64{0: 2, 1: 1, 2: 9}))
	require.Equal(t, "AA", competingAppHash(b, inspected, map[int]int64{0: 2, 1: 1, 2: 9}))
	require.Equal(t, "BB", competingAppHash(a, inspected, map[int]int64{0: 1, 1: 1}), "a tie")
}

func TestANodeThatHasStartedWithoutItsKey(t *testing.T) {
	t.Parallel()
	vnet := &v1alpha1.ValidatorNetwork{}
	vnet.Status.LastOperation = &v1alpha1.Operation{Type: "scale-up", Phase: v1alpha1.OperationSucceeded}
	keyless := nodeReport{starting: true, log: `{"msg":"node prepared","remoteSigner":true}`}
	entry := v1alpha1.RosterEntry{Address: "A", State: "Bonded", Power: 100}
	withSigner, inHandover := entry, entry
	withSigner.RemoteSigner, inHandover.Transition = true, &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}

	require.True(t, keyless.hasStartedWithoutKey(vnet, entry))
	require.False(t, nodeReport{starting: true, log: `{"remoteSigner":false}`}.hasStartedWithoutKey(vnet, entry), "the node has the key")
	require.False(t, keyless.hasStartedWithoutKey(vnet, withSigner), "a remote signer has the key")
	require.False(t, keyless.hasStartedWithoutKey(vnet, inHandover), "the key was removed on purpose")
	require.False(t, keyless.hasStartedWithoutKey(&v1alpha1.ValidatorNetwork{}, entry), "the roster may lack the remote signer")
}

func TestANodeThatRunsWithAnotherKeyThanItsSecretHolds(t *testing.T) {
	t.Parallel()
	describe := func(address string, pending *v1alpha1.Transition) string {
		entry := v1alpha1.RosterEntry{Address: "A", State: "Bonded", Power: 100, Transition: pending}
		return nodeReport{node: &chain.Node{Address: address}}.describeMissingKey(&v1alpha1.ValidatorNetwork{}, entry, false)
	}

	require.Equal(t, "its node runs with consensus key B instead of A", describe("B", nil))
	require.Empty(t, describe("A", nil))
	require.Empty(t, describe("", nil), "the node does not report its key")
	require.Empty(t, describe("B", &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}), "the key changes on purpose")
}
