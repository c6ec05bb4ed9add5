package pocket

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/standin"
)

const stakeAmount = "150000000001upokt"

func start(t *testing.T, q standin.Quirks) *standin.Network {
	t.Helper()
	n := standin.Start(standin.Options{NetworkID: "standin-1", Validators: 4, Accounts: 6, BlockTime: 60 * time.Millisecond, UnstakingBlocks: 3, Quirks: q})
	t.Cleanup(n.Close)
	require.Eventually(t, func() bool { return n.Height() > 5 }, time.Minute, 10*time.Millisecond)
	return n
}

func validator(t *testing.T, n *standin.Network, i int) keys.Validator {
	t.Helper()
	entry := localNetID(i)
	v, err := keys.Load(map[string][]byte{entry: []byte(n.Key(i))}, "Secret validators-private-keys", i, keys.Entries{Consensus: entry, Operator: entry})
	require.NoError(t, err)
	return v
}

func adapter(t *testing.T, n *standin.Network, options map[string]string) *Adapter {
	t.Helper()
	var endpoints []chain.Endpoint
	for i := range 4 {
		endpoints = append(endpoints, chain.Endpoint(n.RPC(i)))
	}
	a, err := New(options, "standin-1", endpoints)
	require.NoError(t, err)
	return a
}

// The default of txTimeoutBlocks is only 1.2 seconds here, and a busy host can pause a test for longer.
var better = map[string]string{"unstakedLeave": "true", "restake": "true", "genesisValidators": "4", "txTimeoutBlocks": "200"}

func TestConformance(t *testing.T) {
	t.Parallel()
	n := start(t, standin.Quirks{})
	conformance.Run(t, conformance.Network{
		Name: "pocket (stand-in)", ChainID: "standin-1", StakeAmount: stakeAmount, StatusAfterUnstake: chain.Unstaked,
		Endpoints: adapter(t, n, better).Endpoints(),
		New: func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
			return New(better, chainID, endpoints)
		},
		NoJailReason:       "a paused validator is left to a person",
		UnstakedValidators: [2]keys.Validator{validator(t, n, 4), validator(t, n, 5)},
		IsBroadcast:        func(body []byte) bool { return strings.Contains(string(body), "raw_hex_bytes") },
	})
}

func TestQuirksOfTheRealRelease(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	t.Run("unstaked validators are counted for ever: none is unstaked, unless an option says otherwise", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{KeepsUnstakedInSet: true})
		a := adapter(t, n, nil)
		_, err := a.Stake(ctx, chain.StakeRequest{Keys: validator(t, n, 4), Amount: stakeAmount})
		require.NoError(t, err)
		_, err = a.Unstake(ctx, chain.OperatorRequest{Keys: validator(t, n, 4), Origin: chain.Origin{OnSending: func(string) { t.Error("sent") }}})
		require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
		require.ErrorContains(t, err, "unstakedLeave")
	})
	t.Run("a second stake of a validator is refused before it is sent", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{NeverRestakes: true})
		v := validator(t, n, 4)
		a := adapter(t, n, map[string]string{"unstakedLeave": "true"})
		_, err := a.Stake(ctx, chain.StakeRequest{Keys: v, Amount: stakeAmount})
		require.NoError(t, err)
		r, err := a.Unstake(ctx, chain.OperatorRequest{Keys: v})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return n.Height() > r.Effective }, time.Minute, 10*time.Millisecond)
		_, err = a.Stake(ctx, chain.StakeRequest{Keys: v, Amount: stakeAmount, Origin: chain.Origin{OnSending: func(string) { t.Error("sent") }}})
		require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
		require.ErrorContains(t, err, "restake")
	})
	t.Run("a stake that no block can hold is taken with 200, and told after its blocks", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{NeverRestakes: true})
		v := validator(t, n, 4)
		a := adapter(t, n, map[string]string{"unstakedLeave": "true", "restake": "true", "txTimeoutBlocks": "5"})
		_, err := a.Stake(ctx, chain.StakeRequest{Keys: v, Amount: stakeAmount})
		require.NoError(t, err)
		r, err := a.Unstake(ctx, chain.OperatorRequest{Keys: v})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return n.Height() > r.Effective }, time.Minute, 10*time.Millisecond)
		_, err = a.Stake(ctx, chain.StakeRequest{Keys: v, Amount: stakeAmount})
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.ErrorContains(t, err, "is in no block up to")
	})
	t.Run("certificates hold only two thirds: everybody who runs counts as signing, and who doesn't is silent", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{OnlyQuorumSigns: true})
		a := adapter(t, n, nil)
		silent := 3
		n.SetRunning(silent, false)
		from := n.Height() + 5
		require.Eventually(t, func() bool { return n.Height() > from+5 }, time.Minute, 10*time.Millisecond)
		commits, err := a.Commits(ctx, chain.Endpoint(n.RPC(0)), from, from+5)
		require.NoError(t, err)
		for _, c := range commits {
			for i := range 4 {
				require.Equal(t, i != silent, c.Signed(keys.Address(validator(t, n, i).Consensus)), "validator %d at height %d", i, c.Height)
			}
		}
	})
	t.Run("a stake without a live node halts the chain, and the wait says so", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{})
		n.SetRunning(3, false)
		n.SetRunning(4, false)
		a := adapter(t, n, map[string]string{"haltAfter": "1s"})
		_, err := a.Stake(ctx, chain.StakeRequest{Keys: validator(t, n, 4), Amount: stakeAmount})
		require.NoError(t, err, "3 of 4 decide the block of the stake; what Rollcall's quorum rule would have refused")
		_, err = a.Stake(ctx, chain.StakeRequest{Keys: validator(t, n, 5), Amount: stakeAmount})
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.ErrorContains(t, err, "produced no block")
	})
	t.Run("nodes that are gone after they took a stake end the wait", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{})
		target, err := url.Parse(n.RPC(0))
		require.NoError(t, err)
		var gone atomic.Bool
		pass := httputil.NewSingleHostReverseProxy(target)
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if gone.Load() {
				panic(http.ErrAbortHandler)
			}
			pass.ServeHTTP(w, r)
			gone.Store(strings.Contains(r.URL.Path, "broadcast"))
		}))
		t.Cleanup(node.Close)
		a, err := New(map[string]string{"haltAfter": "1s"}, "standin-1", []chain.Endpoint{chain.Endpoint(node.URL)})
		require.NoError(t, err)
		_, err = a.Stake(ctx, chain.StakeRequest{Keys: validator(t, n, 4), Amount: stakeAmount})
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.ErrorContains(t, err, "which may still be included in a block: no node of chain standin-1 responded for 1s")
	})
	t.Run("a paused validator is Jailed and left to a person", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{})
		v := validator(t, n, 4)
		a := adapter(t, n, nil)
		_, err := a.Stake(ctx, chain.StakeRequest{Keys: v, Amount: stakeAmount})
		require.NoError(t, err)
		n.Pause(4)
		ident, err := a.Identity(v)
		require.NoError(t, err)
		r, err := a.Record(ctx, ident)
		require.NoError(t, err)
		require.Equal(t, chain.Jailed, r.Status)
		_, err = a.Unjail(ctx, chain.OperatorRequest{Keys: v})
		require.ErrorContains(t, err, "Unpause")
	})
	t.Run("genesis validators are left alone", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{})
		a := adapter(t, n, better)
		r, err := a.Stake(ctx, chain.StakeRequest{Keys: validator(t, n, 0), Amount: stakeAmount})
		require.NoError(t, err)
		require.False(t, r.Sent)
		_, err = a.Unstake(ctx, chain.OperatorRequest{Keys: validator(t, n, 0)})
		require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
	})
	t.Run("a stake that costs too much, or is too little, is refused with the numbers", func(t *testing.T) {
		t.Parallel()
		n := start(t, standin.Quirks{})
		a := adapter(t, n, nil)
		for amount, says := range map[string]string{"100000000000000": "but needs 100000000000000 and a fee of 10000", "15": "less than the minimum stake of 15000000000", "0": "not a positive integer", "1pokt": "use the form"} {
			err := a.Preflight(ctx, chain.StakeRequest{Keys: validator(t, n, 4), Amount: amount})
			require.ErrorContains(t, err, says)
		}
	})
}

func TestOptionsThatCantBeRightAreNamed(t *testing.T) {
	t.Parallel()
	for option, v := range map[string]string{"serviceURL": "http://a:1", "restake": "maybe", "signatureWindow": "0", "haltAfter": "soon", "nothing": "1"} {
		_, err := New(map[string]string{option: v}, "c", []chain.Endpoint{"http://a:1"})
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
		require.ErrorContains(t, err, option)
	}
}

// The same stake makes the same bytes, so that a second run sends nothing new.
func TestARunThatGoesOnSendsTheSameBytes(t *testing.T) {
	t.Parallel()
	n := start(t, standin.Quirks{})
	a := adapter(t, n, nil)
	var hashes []string
	lost := fmt.Errorf("killed")
	for range 2 {
		_, err := a.Stake(t.Context(), chain.StakeRequest{Keys: validator(t, n, 4), Amount: stakeAmount, Origin: chain.Origin{
			OnSending: func(h string) { hashes = append(hashes, h) }, CheckLock: func(context.Context) error { return lost },
		}})
		require.ErrorIs(t, err, lost)
	}
	require.Len(t, hashes, 2)
	require.Equal(t, hashes[0], hashes[1])
}
