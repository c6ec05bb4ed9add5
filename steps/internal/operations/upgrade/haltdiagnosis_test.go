package upgrade

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// behindStuckPeer is a chain whose nodes have one peer, which has not executed the last block.
type behindStuckPeer struct{ chain.Adapter }

func (behindStuckPeer) Links(_ context.Context, e chain.Endpoint) (chain.PeerConnections, error) {
	return chain.PeerConnections{ID: string(e), Peers: []chain.Peer{{ID: "s"}}}, nil
}

func (behindStuckPeer) PeerStates(context.Context, chain.Endpoint) ([]chain.PeerState, error) {
	return []chain.PeerState{{Peer: chain.Peer{ID: "s"}, Moniker: "sentry", Deciding: steptest.LongPastHeight}}, nil
}

func TestStuckPeersEndTheWaitUnlessOtherOperatorsAreNeeded(t *testing.T) {
	t.Parallel()
	for name, external := range map[string]int64{"a private chain": 0, "a public chain": 100 * steptest.VotingPower} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			record := v1alpha1.UpgradeStatus{Name: "v2", Height: steptest.LongPastHeight}
			f.LastBlock, f.ExternalPower, f.Network.Status.Upgrades = record.Height, external, []v1alpha1.UpgradeStatus{record}
			s := f.Session(t)
			s.Adapter = behindStuckPeer{s.Adapter}
			w := actionWaiter{upgradeRun: &upgradeRun{session: s, runner: restart.New(s, steptest.DefaultTimeouts), record: record, started: true}, haltedSince: time.Now().Add(-time.Hour)}
			outcome := w.pollWhileHalted(t.Context(), &Observation{}, nil, false)
			if external > 0 {
				require.NoError(t, outcome.Failure)
				require.Contains(t, outcome.WaitingFor, `unmanaged peer "sentry" is stuck`)
				return
			}
			var failure *fault.Error
			require.ErrorAs(t, w.handleFailure(t.Context(), outcome.Failure), &failure)
			require.ErrorContains(t, failure, `unmanaged peer "sentry" is stuck`)
			require.Contains(t, failure.Advice.String(), "give those peers the new binary")
		})
	}
}

func TestANodeThatHasStartedWithoutItsKeyIsNotMigrating(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "the Secret has the key again", func(t *testing.T, f *steptest.Fake) {
		log := `{"remoteSigner":true}`
		f.Kube.PrependReactor("get", "pods/log", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, &runtime.Unknown{Raw: []byte(log)}, nil
		})
		s, pod, running := f.Session(t), f.Validators[0].Pod.DeepCopy(), &corev1.ContainerStateRunning{}
		network.SetTransition(s.Network, 0, &v1alpha1.Transition{Kind: v1alpha1.TransitionUpgrade})
		pod.Spec.Containers[0].Command = []string{"rollcall-node"}
		pod.Status = corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Running: running}}}}
		w := actionWaiter{upgradeRun: &upgradeRun{session: s, runner: restart.New(s, steptest.DefaultTimeouts)}, keylessPods: map[types.UID]bool{}}
		waitsAfter := func(uptime time.Duration) bool {
			running.StartedAt = metav1.NewTime(s.Now().Add(-uptime))
			return w.waitsForNonexistentSigner(t.Context(), 0, pod)
		}

		require.True(t, waitsAfter(time.Hour))

		log = `{"remoteSigner":false}`
		require.False(t, waitsAfter(0), "the container has restarted")
		require.False(t, waitsAfter(time.Hour), "the node has loaded the key, and migrates")
	})
}
