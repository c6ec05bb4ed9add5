//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

// govAuthority is the account of x/gov on every chain with the prefix "cosmos".
const govAuthority = "cosmos10d07y265gmmuvt4z0w9aw880jnsr700j6zn9kn"

// planUpgrade has the chain plan an upgrade some blocks ahead, and returns its height. The plan
// replaces any earlier plan.
func (n *network) planUpgrade(t *testing.T, name string, blocks int64) int64 {
	t.Helper()
	height := n.height(t) + blocks
	n.planUpgradeAt(t, name, height)
	return height
}

func (n *network) planUpgradeAt(t *testing.T, name string, height int64) {
	t.Helper()
	n.passProposal(t, upgradeMessage(govAuthority, name, height))
	t.Logf("height %d: the chain plans upgrade %s at height %d", n.audit.height, name, height)
}

// expectUpgradeHalt lets the audit accept a halt at the height of the chain's next plan. The result returns that height.
func (n *network) expectUpgradeHalt(t *testing.T) (planned func() int64) {
	var answer struct {
		Plan struct {
			Height int64 `json:",string"`
		}
	}
	earlier := n.onPoll
	n.onPoll = func() {
		if answer.Plan.Height == 0 && n.chain().REST(t.Context(), "cosmos/upgrade/v1beta1/current_plan", &answer) == nil && answer.Plan.Height > 0 {
			n.audit.plannedHalts = append(n.audit.plannedHalts, answer.Plan.Height)
		}
	}
	return func() int64 {
		n.onPoll = earlier
		require.Positive(t, answer.Plan.Height, "the chain has planned no upgrade")
		return answer.Plan.Height
	}
}

func upgradeMessage(authority, name string, height int64) string {
	return fmt.Sprintf(`{"@type": "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade", "authority": %q, "plan": {"name": %q, "height": "%d"}}`, authority, name, height)
}

func (n *network) cancelUpgrade(t *testing.T) {
	t.Helper()
	n.passProposal(t, fmt.Sprintf(`{"@type": "/cosmos.upgrade.v1beta1.MsgCancelUpgrade", "authority": %q}`, govAuthority))
	t.Logf("height %d: the upgrade is cancelled", n.audit.height)
}

// passProposal has governance execute a message. One transaction holds the proposal and the
// deciding vote, so that the vote cannot miss the short voting period on a busy machine.
func (n *network) passProposal(t *testing.T, message string) {
	t.Helper()
	n.proposals++
	address := n.operatorAddress(t)
	n.broadcast(t, address, fmt.Sprintf(`
		{"@type": "/cosmos.gov.v1.MsgSubmitProposal", "proposer": %[1]q, "title": "test", "summary": "test",
			"initial_deposit": [{"denom": "stake", "amount": "10000000"}], "messages": [%[2]s]},
		{"@type": "/cosmos.gov.v1.MsgVote", "voter": %[1]q, "proposal_id": "%[3]d", "option": "VOTE_OPTION_YES"}`, address, message, n.proposals))
	var answer struct{ Proposal struct{ Status string } }
	n.query(t, "the end of the vote", func(ctx context.Context, node chainview.Node) error {
		err := node.REST(ctx, fmt.Sprint("cosmos/gov/v1/proposals/", n.proposals), &answer)
		if err == nil && answer.Proposal.Status == "PROPOSAL_STATUS_VOTING_PERIOD" {
			err = fmt.Errorf("proposal %d is in its voting period", n.proposals)
		}
		return err
	})
	require.Equal(t, "PROPOSAL_STATUS_PASSED", answer.Proposal.Status)
}

// chainCLI runs the chain's own command line with this network's keyring.
func (n *network) chainCLI(t *testing.T, input string, args ...string) string {
	t.Helper()
	return strings.TrimSpace(execute(t, input, cmp.Or(n.cli, "demo-chain"), append(args, "--home", filepath.Join(n.dir, n.namespace), "--keyring-backend=test")...))
}

// operatorAddress returns the account of the voter's operator, whose key it adds to the keyring.
func (n *network) operatorAddress(t *testing.T) string {
	t.Helper()
	if n.operator == "" {
		n.importOperator(t, n.mnemonic(t, n.voter))
	}
	return n.operator
}

func (n *network) importOperator(t *testing.T, mnemonic string) {
	t.Helper()
	n.chainCLI(t, mnemonic+"\n", "keys", "add", "operator", "--recover")
	n.operator = n.chainCLI(t, "", "keys", "show", "operator", "--address")
}

// broadcast signs a transaction with the operator's key, and submits it to a node.
func (n *network) broadcast(t *testing.T, address, messages string) {
	t.Helper()
	var answer struct {
		Info struct {
			Number   string `json:"account_number"`
			Sequence string
		}
	}
	n.query(t, "the operator's account", func(ctx context.Context, node chainview.Node) error {
		return node.REST(ctx, "cosmos/auth/v1beta1/account_info/"+address, &answer)
	})
	file := filepath.Join(t.TempDir(), "tx.json")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{"body": {"messages": [%s]}, "auth_info": {"fee": %s}}`, messages, cmp.Or(n.fee, `{"gas_limit": "1000000"}`)), 0o600))
	n.broadcastSigned(t, n.chainCLI(t, "", "tx", "sign", file, "--from=operator", "--chain-id="+n.chainID(t), "--offline", "--account-number="+answer.Info.Number, "--sequence="+answer.Info.Sequence))
}

// chainID returns the ID that the network's nodes report.
func (n *network) chainID(t *testing.T) string {
	t.Helper()
	var status struct {
		Node struct{ Network string } `json:"node_info"`
	}
	n.query(t, "the chain ID", func(ctx context.Context, node chainview.Node) error { return node.RPC(ctx, "status", nil, &status) })
	return status.Node.Network
}

// broadcastSigned submits a signed transaction in JSON to a node.
func (n *network) broadcastSigned(t *testing.T, signed string) {
	t.Helper()
	tx, err := base64.StdEncoding.DecodeString(n.chainCLI(t, signed, "tx", "encode", "-"))
	require.NoError(t, err)
	var result struct {
		Code int
		Log  string
	}
	require.NoError(t, n.chain().RPC(t.Context(), "broadcast_tx_sync", map[string]string{"tx": fmt.Sprintf("0x%x", tx)}, &result))
	require.Zero(t, result.Code, result.Log)
}
