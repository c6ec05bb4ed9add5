//go:build chain

package localnet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// The steps of a validator's life build on each other, so they share a network.
func TestNetwork(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{})
	const joining = 4

	first := n.Height(0)
	n.WaitHeight(3, first+3)

	n.StartNode(joining)
	n.WaitSynced(joining)
	status, err := n.View(joining).Status(t.Context())
	require.NoError(t, err)
	require.Zero(t, status.VotingPower, "a node that is not staked has no power")

	included := createValidator(t, n, joining)
	requireJoinedAt(t, n, joining, included+2)
	requireReady(t, n, joining)

	stopped := n.StopNode(joining, syscall.SIGTERM)
	require.True(t, stopped.Success(), "a node that is asked to end ends cleanly: %s", stopped)
	halfway := n.Height(0)
	n.WaitHeight(0, halfway+2)
	n.StartNode(joining)
	n.WaitSynced(joining)
	requireSigns(t, n, joining, n.Height(0))
}

func TestNetworksRunSideBySide(t *testing.T) {
	t.Parallel()
	opts := localnet.Options{Genesis: 1, Accounts: 1}
	one, two := localnet.Start(t, opts), localnet.Start(t, opts)
	require.NotEqual(t, one.RPC(0), two.RPC(0))
	require.NotEqual(t, one.ChainID, two.ChainID)
	require.NotEqual(t, one.Keys(0).Mnemonic, two.Keys(0).Mnemonic)
	one.WaitHeight(0, 3)
	two.WaitHeight(0, 3)
}

func TestANetworkStartsAlthoughANodeForgetsItsOnlyPeer(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{App: "kvstore", Genesis: 2, Accounts: 2, Env: []string{"DEMO_CHAIN_FORGET_PEER=validator-0"}})
	log, err := os.ReadFile(n.LogPath(0))
	require.NoError(t, err)
	require.Greater(t, bytes.Count(log, []byte(nodeapi.PreparedMessage)), 1, "node 0 was restarted")
	requireSigns(t, n, 0, n.Height(0))
}

func TestKeyInUseIsNotStartedOnAnEmptyVolume(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 2, Accounts: 3})
	// Node 2 gets the key of node 1, as from a volume that was lost or copied.
	key := filepath.Join(n.Node(2).Home, "config", "priv_validator_key.json")
	require.NoError(t, os.WriteFile(key, n.Keys(1).PrivValidatorKey, 0o600))
	n.WaitHeight(0, 5)

	n.StartNode(2)
	require.False(t, n.WaitExit(2).Success())
	log, err := os.ReadFile(n.LogPath(2))
	require.NoError(t, err)
	require.Contains(t, string(log), "refusing to start validator-2: consensus key "+n.Node(1).ConsensusAddress)
	n.WaitHeight(0, n.Height(0)+2)
}

// What an operator has to know of an upgrade's height, and what `upgrade` relies on.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{})
	height := n.VoteForUpgrade("v2", 120)

	// Before the height the new version does nothing.
	n.StopNode(3, syscall.SIGTERM)
	n.UseVersion(3, "v2")
	n.StartNode(3)
	n.Eventually("the new version refuses to go on", func(context.Context) error {
		log, err := os.ReadFile(n.LogPath(3))
		if err == nil && !bytes.Contains(log, []byte("BINARY UPDATED BEFORE TRIGGER")) {
			err = errors.New("it hasn't said so")
		}
		return err
	})
	require.Less(t, n.Height(0), height)
	n.EndNode(3) // it hangs, or has ended
	n.UseVersion(3, "")
	n.StartNode(3)

	// At the height the old one stands, with that block, and answers.
	for i := range 4 {
		n.WaitHeight(i, height)
	}
	var app struct {
		Response struct {
			Height int64 `json:"last_block_height,string"`
		} `json:"response"`
	}
	require.NoError(t, n.View(0).RPC(t.Context(), "abci_info", nil, &app))
	require.Equal(t, height-1, app.Response.Height, "the application hasn't run the block")

	for i := range 4 {
		n.StopNode(i, syscall.SIGTERM)
		n.UseVersion(i, "v2")
	}
	for i := range 4 {
		n.StartNode(i)
	}
	n.WaitHeight(0, height+3)
	for i := range 4 {
		requireSigns(t, n, i, height+1)
	}
}

// createValidator stakes node i, and returns the height of the transaction.
func createValidator(t *testing.T, n *localnet.Network, i int) int64 {
	t.Helper()
	pubkey := n.CLI(i, "", "comet", "show-validator")
	file := filepath.Join(t.TempDir(), "validator.json")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{"pubkey":%s,"amount":"100000000stake","moniker":"joining",
		"commission-rate":"0.1","commission-max-rate":"0.2","commission-max-change-rate":"0.01","min-self-delegation":"1"}`, pubkey), 0o600))
	return n.Transact(i, "staking", "create-validator", file)
}

// requireJoinedAt checks that node i enters the consensus set exactly at a
// height, and then signs.
func requireJoinedAt(t *testing.T, n *localnet.Network, i int, height int64) {
	t.Helper()
	n.WaitHeight(0, height)
	address := n.Node(i).ConsensusAddress
	require.NotContains(t, n.Power(t, height-1), address, "not in the set at "+strconv.FormatInt(height-1, 10))
	require.Equal(t, int64(100), n.Power(t, height)[address])
	requireSigns(t, n, i, height)
}

// requireSigns waits until node i has signed a block from a height on.
func requireSigns(t *testing.T, n *localnet.Network, i int, from int64) {
	t.Helper()
	n.Eventually(fmt.Sprintf("node %d signs", i), func(ctx context.Context) error {
		return n.View(0).Lately(ctx, 1, func(c chainview.Commit) bool {
			return c.Height >= from && slices.Contains(c.Signers, n.Node(i).ConsensusAddress)
		})
	})
}

func requireReady(t *testing.T, n *localnet.Network, i int) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+net.JoinHostPort(n.Node(i).IP, "26670")+"/readyz", nil)
	require.NoError(t, err)
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, http.StatusOK, res.StatusCode)
}
