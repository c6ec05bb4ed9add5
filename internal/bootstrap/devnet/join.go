package devnet

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Join is how nodes come to a chain that exists.
type Join struct {
	// Genesis is the address of its genesis.json, and SHA256 what that must have, in hex.
	Genesis, SHA256 string
	// Snapshot is the address of another node's data; empty for state sync.
	Snapshot string
	// RPC are nodes that others run.
	RPC []chain.Endpoint
	// Stake of each validator, with its denomination; one unit of voting power when empty.
	Stake string
}

// flags are those of rollcall-node.
func (j *Join) flags(chainID string) []string {
	if j == nil {
		return nil
	}
	var nodes []string
	for _, e := range j.RPC {
		nodes = append(nodes, string(e))
	}
	all := []string{"--join=" + chainID, "--genesis-url=" + j.Genesis, "--genesis-sha256=" + j.SHA256, "--rpc=" + strings.Join(nodes, ",")}
	if j.Snapshot != "" {
		all = append(all, "--snapshot="+j.Snapshot)
	}
	return all
}

// values are those that a new chain has otherwise. The pauses of consensus are the program's own,
// and others keep the chain alive.
func (j *Join) values(p profile.Profile) map[string]any {
	denom := p.Options["denom"]
	return map[string]any{
		"stake": cmp.Or(j.Stake, p.Options["powerReduction"]+denom), "minValidators": 1, "faultBudget": 1,
		"configTOML": "# p2p.seeds = \"ID@HOST:26656\"\n", "appTOML": appTOML(cmp.Or(p.Options["gasPrice"], "0"+denom)),
		"storage": "200Gi",
	}
}

// appTOML are settings of the application, with the least price of gas that a node takes.
func appTOML(price string) string {
	return fmt.Sprintf("minimum-gas-prices = %q\napi.enable = true\napi.address = \"tcp://0.0.0.0:1317\"\ngrpc.address = \"0.0.0.0:9090\"\n", price)
}
