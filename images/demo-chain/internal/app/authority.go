package app

import (
	"encoding/json"
	"fmt"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cosmos/cosmos-sdk/codec"
	"github.com/cosmos/cosmos-sdk/runtime"
	sdk "github.com/cosmos/cosmos-sdk/types"
	"github.com/cosmos/cosmos-sdk/types/module"
)

// stakeModules are x/staking and the modules that need it. A proof-of-authority chain lacks them.
var stakeModules = []string{"staking", "slashing", "distribution", "evidence", "mint", "gov", "genutil"}

// appointValidators makes the application take its validators from the genesis. It replaces the
// module manager's initialization, which requires that a module provides them.
func appointValidators(a *runtime.App, cdc codec.Codec) {
	a.SetInitChainer(func(ctx sdk.Context, request *abci.RequestInitChain) (*abci.ResponseInitChain, error) {
		var state map[string]json.RawMessage
		if err := json.Unmarshal(request.AppStateBytes, &state); err != nil {
			return nil, fmt.Errorf("read app_state: %w", err)
		}
		for _, name := range a.ModuleManager.OrderInitGenesis {
			if m, ok := a.ModuleManager.Modules[name].(module.HasGenesis); ok && state[name] != nil {
				m.InitGenesis(ctx, cdc, state[name])
			}
		}
		return &abci.ResponseInitChain{Validators: request.Validators}, nil
	})
}
