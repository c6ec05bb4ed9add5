package join

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// genesisDocument has the fields that a chain's node and its published genesis must agree on.
type genesisDocument struct {
	Time     time.Time                  `json:"genesis_time"`
	AppState map[string]json.RawMessage `json:"app_state"`
	// The validators are in the first field before SDK 0.50, and in the second since.
	Validators []struct{} `json:"validators"`
	Consensus  struct {
		Validators []struct{} `json:"validators"`
	} `json:"consensus"`
}

// VerifyGenesis returns an error unless a chain can start from a file, and the file is the genesis of an RPC node. Nodes
// that do not serve their genesis are not compared: none serves one above 16 MiB.
func (n RPCNodes) VerifyGenesis(ctx context.Context, text []byte) error {
	refusal := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Config, "the file of --genesis is not the genesis of %s", n.ChainID).Because(format, args...).
			WithAdvice("specify the final genesis.json that the chain's maintainers have published")
	}
	var file genesisDocument
	switch err := json.Unmarshal(text, &file); {
	case err != nil:
		return refusal("%v", err)
	case len(file.AppState) == 0:
		return refusal("it has no app_state")
	case file.lacksValidators():
		return refusal("it has neither validators nor genesis transactions, like a pre-genesis")
	}
	var difference string
	for _, endpoint := range n.Endpoints {
		var served genesisDocument
		if text, err := n.Client.Genesis(ctx, endpoint); err != nil || json.Unmarshal(text, &served) != nil || len(served.AppState) == 0 {
			continue
		}
		difference = file.firstDifference(served)
		if difference == "" {
			return nil
		}
	}
	if difference != "" {
		return refusal("it differs from the genesis of the RPC nodes in %s", difference).
			WithAdvice("specify the final genesis.json that the chain's maintainers have published, or RPC nodes that have started from this file")
	}
	return nil
}

// lacksValidators reports whether x/staking would have to supply the first validators, and has none.
func (g genesisDocument) lacksValidators() bool {
	var fromModules struct {
		Validators []struct{} `json:"validators"`
		GenTxs     []struct{} `json:"gen_txs"`
	}
	usesStaking := json.Unmarshal(g.AppState["staking"], &fromModules) == nil && json.Unmarshal(g.AppState["genutil"], &fromModules) == nil
	isConsumerChain := g.AppState["ccvconsumer"] != nil
	return usesStaking && !isConsumerChain && len(g.Validators)+len(g.Consensus.Validators)+len(fromModules.Validators)+len(fromModules.GenTxs) == 0
}

// firstDifference returns the name of a field in which two documents differ; empty if there is none.
func (g genesisDocument) firstDifference(other genesisDocument) string {
	if !g.Time.Equal(other.Time) {
		return "genesis_time"
	}
	modules := slices.AppendSeq(slices.Collect(maps.Keys(g.AppState)), maps.Keys(other.AppState))
	slices.Sort(modules)
	for _, module := range slices.Compact(modules) {
		if !reflect.DeepEqual(decodeExactly(g.AppState[module]), decodeExactly(other.AppState[module])) {
			return "app_state." + module
		}
	}
	return ""
}

// decodeExactly returns a JSON value without its formatting; nil for an absent one.
func decodeExactly(raw json.RawMessage) (value any) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // raw is empty or was validated with its document
	return value
}
