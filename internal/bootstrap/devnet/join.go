package devnet

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Join specifies how the nodes join an existing chain.
type Join struct {
	// GenesisURL is the URL of the chain's genesis.json, and GenesisSHA256 is the file's expected digest in hex.
	GenesisURL, GenesisSHA256 string
	// SnapshotURL is the URL of an archive of another node's data. If it is empty, the nodes use state sync.
	SnapshotURL string
	// SnapshotSHA256 is that archive's digest in hex; optional.
	SnapshotSHA256 string
	// RPC lists public RPC nodes of the chain.
	RPC []chain.Endpoint
	// Stake is each validator's self-delegation, with its denomination. It defaults to one unit of voting power.
	Stake string
}

// flags returns the flags with which rollcall-node (the wrapper that starts the chain binary) joins the chain. It
// returns nil for a new chain.
func (j *Join) flags(chainID string) []string {
	if j == nil {
		return nil
	}
	args := []string{
		"--join=" + chainID,
		"--genesis-url=" + j.manifestURL(j.GenesisURL),
		"--genesis-sha256=" + j.GenesisSHA256,
		"--rpc=" + strings.Join(j.manifestRPC(), ","),
	}
	if j.SnapshotURL != "" {
		args = append(args, "--snapshot="+j.manifestURL(j.SnapshotURL))
	}
	if j.SnapshotSHA256 != "" {
		args = append(args, "--snapshot-sha256="+j.SnapshotSHA256)
	}
	return args
}

// templateValues returns the template values that differ from those of a new chain. The nodes keep the binary's default
// consensus timeouts. The network's minimum is one validator, because the chain's other validators keep it running.
func (j *Join) templateValues(p profile.Profile) map[string]any {
	denom := p.Options["denom"]
	return map[string]any{
		"stake":         cmp.Or(j.Stake, p.Options["powerReduction"]+denom),
		"minValidators": 1,
		"faultBudget":   1,
		"configTOML":    existingChainConfigTOML,
		"appTOML":       gasPriceSetting(cmp.Or(p.Options["gasPrice"], "0"+denom)) + privateAPISettings,
		"witnesses":     j.manifestRPC()[:min(len(j.RPC), maxWitnesses)],
	}
}

// maxWitnesses is the maximum length of spec.chain.witnesses, which lists outside RPC nodes that Rollcall asks whether
// the chain continues.
const maxWitnesses = 8

// existingChainConfigTOML is the initial config.toml of a node that joins an existing chain. It has only commented-out examples.
const existingChainConfigTOML = `# p2p.seeds = "ID@HOST:26656"
# Behind sentries, the node dials only these peers:
# p2p.persistent_peers = "ID@SENTRY-0:26656,ID@SENTRY-1:26656"
# p2p.pex = false
`

// privateAPISettings disables the REST API. gRPC stays enabled on the loopback interface, because some chain binaries query
// their own gRPC server.
const privateAPISettings = "api.enable = false\ngrpc.address = \"127.0.0.1:9090\"\ngrpc-web.enable = false\n"

// gasPriceSetting is the line of app.toml with the lowest gas price that a node accepts.
func gasPriceSetting(price string) string { return fmt.Sprintf("minimum-gas-prices = %q\n", price) }
