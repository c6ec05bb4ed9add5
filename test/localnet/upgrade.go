package localnet

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// upgradesEnv tells a node's program which upgrades it is for.
const upgradesEnv = "DEMO_CHAIN_UPGRADES"

// UseVersion makes the program that node i starts next the one for an upgrade, or for none
// when the name is empty. A node that runs is left alone.
func (n *Network) UseVersion(i int, upgrade string) {
	n.nodes[i].env = append(n.nodes[i].env, upgradesEnv+"="+upgrade) // the last one counts
}

// VoteForUpgrade proposes an upgrade so many blocks from now, has validators of two thirds of
// the power vote for it, and returns its height once the chain has it planned. The vote is
// open for 10 seconds, so the height must lie further away.
func (n *Network) VoteForUpgrade(name string, blocks int64) (height int64) {
	n.t.Helper()
	height = n.Height(0) + blocks
	n.proposals++
	voters := n.genesis*2/3 + 1
	for i := range min(voters, n.genesis) {
		n.importOperator(i) // before the vote's time runs
	}
	n.Transact(0, "upgrade", "software-upgrade", name, "--title", name, "--summary", name, "--deposit", "10000000stake",
		"--upgrade-height", strconv.FormatInt(height, 10), "--no-validate")
	// On a busy machine, a block for each vote can outlast the voting period.
	votes := make([]string, min(voters, n.genesis))
	for i := range votes {
		votes[i] = n.send(i, "gov", "vote", strconv.Itoa(n.proposals), "yes")
	}
	for i, hash := range votes {
		n.awaitTransaction(i, hash)
	}
	n.Eventually("the chain plans upgrade "+name, func(ctx context.Context) error {
		var planned struct {
			Plan struct {
				Height int64 `json:"height,string"`
			}
		}
		err := n.View(0).REST(ctx, "cosmos/upgrade/v1beta1/current_plan", &planned)
		if err == nil && planned.Plan.Height != height {
			err = fmt.Errorf("planned at height %d", planned.Plan.Height)
		}
		return err
	})
	return height
}

// importOperator gives the chain's command line the key of node i's operator, once.
func (n *Network) importOperator(i int) {
	n.t.Helper()
	if !n.nodes[i].imported {
		n.CLI(i, n.Keys(i).Mnemonic+"\n", "keys", "add", "operator", "--recover", "--keyring-backend=test")
		n.nodes[i].imported = true
	}
}

// Transact sends a transaction of node i's operator by the chain's own command line, the slow
// but independent way, and returns the block that has it.
func (n *Network) Transact(i int, args ...string) (height int64) {
	n.t.Helper()
	return n.awaitTransaction(i, n.send(i, args...))
}

// send broadcasts a transaction of node i's operator, and returns its hash.
func (n *Network) send(i int, args ...string) (hash string) {
	n.t.Helper()
	n.importOperator(i)
	args = append([]string{"tx"}, args...)
	if !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--gas=") }) {
		args = append(args, "--gas=400000")
	}
	// These are flags because pocketd ignores the client.toml of --home.
	args = append(args, "--keyring-backend=test", "--chain-id", n.ChainID, "--node", n.facts[i].RPC)
	out := n.CLI(i, "", append(args, "--from", "operator", "--yes", "--output", "json")...)
	var sent struct {
		Hash string `json:"txhash"`
		Code int    `json:"code"`
	}
	require.NoError(n.t, json.Unmarshal([]byte(out), &sent), out)
	require.Zero(n.t, sent.Code, out)
	return sent.Hash
}

// awaitTransaction waits until node i has a transaction in a block, and returns that height.
func (n *Network) awaitTransaction(i int, hash string) (height int64) {
	n.t.Helper()
	n.Eventually("transaction "+hash+" is in a block", func(ctx context.Context) error {
		var found struct {
			Response struct {
				Height int64  `json:"height,string"`
				Code   int    `json:"code"`
				Log    string `json:"raw_log"`
			} `json:"tx_response"`
		}
		if err := n.View(i).REST(ctx, "cosmos/tx/v1beta1/txs/"+hash, &found); err != nil {
			return err
		}
		require.Zero(n.t, found.Response.Code, found.Response.Log)
		height = found.Response.Height
		return nil
	})
	return height
}
