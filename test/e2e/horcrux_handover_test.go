//go:build e2e

package e2e

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// movedValidator is the ordinal of the validator whose key moves to Horcrux.
const movedValidator = 2

func horcruxHandoverOfPlainPod(t *testing.T, s *adoptSite) {
	signer := buildHorcrux(t)
	s.startSets(t, nil, "1s", 1, 1, 1, 1)
	s.adopt(t)
	handOverToHorcrux(t, s.network, signer)
	s.awaitReady(t, metav1.ConditionTrue)
}

func horcruxHandover(t *testing.T, n *network) { handOverToHorcrux(t, n, buildHorcrux(t)) }

var printedState = regexp.MustCompile(`signing state (\{.*?\})`)

// handOverToHorcrux follows docs/guides/move-a-key.md, as a user who is slow to start the cosigners.
func handOverToHorcrux(t *testing.T, n *network, signer *horcrux) {
	t.Helper()
	pods, private, from := n.podUIDs(t), n.secret(t, movedValidator).Data[privateEntry], n.height(t)
	key := parseKey(t, private)
	signer.configure(t, n.chainID(t), private, n.exposePod(t, n.podName(movedValidator)))
	n.replaceKey(t, movedValidator, publicEntry, key.Public)

	run := n.submit(t, "handover", validator(movedValidator), "--without-argo", "--ready-timeout=3m")
	n.during(t, run, "the signing state", func() bool { return printedState.MatchString(run.output.String()) })
	floor := n.rosterEntry(t, movedValidator).Transition.MinSigningHeight
	n.requireSilentFrom(t, key.Address, floor)
	signer.importState(t, printedState.FindStringSubmatch(run.output.String())[1], floor)
	awaitBackOffReset(t, n, run)
	// The worst moment: the longest back-off that the run leaves to the kubelet has just begun.
	n.awaitPod(t, movedValidator, "to exit twice", func(p *corev1.Pod) bool {
		return nodeRestarts(p) > 0 && p.Status.ContainerStatuses[0].State.Running == nil
	})

	signer.start(t)
	started := n.height(t)
	n.until(t, "a signature of Horcrux", func() bool {
		require.Less(t, n.audit.height-started, int64(60), "the blocks of the outage after the start of the cosigners")
		head := n.audit.height
		missed, _ := n.missedBlocks(t, key.Address, head-1)
		return len(missed) == 0
	})
	t.Logf("the validator signs %d blocks after the start of the cosigners", n.audit.height-started)
	n.requireExit(t, run, fault.OK)
	t.Log(run.output.String())
	n.awaitHealthy(t)
	missed, _ := n.missedBlocks(t, key.Address, from)
	t.Logf("the validator has missed %d blocks", len(missed))
	require.True(t, n.rosterEntry(t, movedValidator).RemoteSigner)
	n.requireOnlyRestarted(t, pods, movedValidator)
}

// awaitBackOffReset requires that the run replaces the keyless pod before a back-off of over 10 seconds has passed.
func awaitBackOffReset(t *testing.T, n *network, run *invocation) {
	t.Helper()
	first := n.pod(t, movedValidator)
	n.during(t, run, "a new pod", func() bool {
		pod := n.pod(t, movedValidator)
		require.LessOrEqual(t, nodeRestarts(pod), max(2, nodeRestarts(first)), "restarts of a node without its signer")
		require.Equal(t, revisionOf(first), revisionOf(pod))
		return pod.UID != first.UID
	})
}

func nodeRestarts(p *corev1.Pod) int32 {
	if len(p.Status.ContainerStatuses) == 0 {
		return 0
	}
	return p.Status.ContainerStatuses[0].RestartCount
}
