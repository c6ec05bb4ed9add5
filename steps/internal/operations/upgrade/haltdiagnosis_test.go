package upgrade

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
