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
	// SnapshotSHA256 is that archive's digest in hex; optional.
	SnapshotSHA256 string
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
	all := []string{"--join=" + chainID, "--genesis-url=" + j.public(j.Genesis), "--genesis-sha256=" + j.SHA256, "--rpc=" + strings.Join(j.publicRPC(), ",")}
	if j.Snapshot != "" {
		all = append(all, "--snapshot="+j.public(j.Snapshot))
	}
	if j.SnapshotSHA256 != "" {
		all = append(all, "--snapshot-sha256="+j.SnapshotSHA256)
	}
	return all
}

// values are those that a new chain has otherwise. The pauses of consensus are the program's own,
// and others keep the chain alive.
func (j *Join) values(p profile.Profile) map[string]any {
	denom := p.Options["denom"]
	return map[string]any{
		"stake": cmp.Or(j.Stake, p.Options["powerReduction"]+denom), "minValidators": 1, "faultBudget": 1,
		"configTOML": joinedConfig, "appTOML": gasPriceSetting(cmp.Or(p.Options["gasPrice"], "0"+denom)) + closedAPIs,
		"witnesses": j.publicRPC()[:min(len(j.RPC), maxWitnesses)],
		"storage":   "200Gi",
	}
}

// maxWitnesses is the limit of spec.chain.witnesses.
const maxWitnesses = 8

const joinedConfig = `# p2p.seeds = "ID@HOST:26656"
# Behind sentries, the node dials only these peers:
# p2p.persistent_peers = "ID@SENTRY-0:26656,ID@SENTRY-1:26656"
# p2p.pex = false
`

// closedAPIs keeps gRPC on the loopback interface, because some chains' binaries query themselves.
const closedAPIs = "api.enable = false\ngrpc.address = \"127.0.0.1:9090\"\ngrpc-web.enable = false\n"

// gasPriceSetting is the line of app.toml with the lowest gas price that a node accepts.
func gasPriceSetting(price string) string { return fmt.Sprintf("minimum-gas-prices = %q\n", price) }
