package cli

import (
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/devnet"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// addOperatorFlags adds the flags of new node that describe the validators on the chain.
func addOperatorFlags(cmd *cobra.Command, o *devnet.Operators) {
	f := cmd.Flags()
	f.StringSliceVar(&o.Addresses, "operator", nil,
		"comma-separated account address of each validator's operator; the cluster then gets no operator key, and transactions are signed offline")
	f.StringArrayVar(&o.Monikers, "moniker", nil, "public name of a validator; repeat the flag for each validator")
	f.StringVar(&o.Rate, "commission-rate", "", "commission rate, from 0 to 1; defaults to the profile's rate, or 0.1")
	f.StringVar(&o.MaxRate, "commission-max-rate", "", "maximum commission rate, which can never be changed; defaults to the profile's rate, or 0.2")
	f.StringVar(&o.MaxChangeRate, "commission-max-change-rate", "",
		"maximum daily change of the rate, which can never be changed; defaults to the profile's rate, or 0.01")
}

// checkOperators compares the operator addresses, monikers and commission with the chain.
func checkOperators(ctx context.Context, adapter *cosmos.Adapter, opts *devnet.Options) error {
	seen := map[string]bool{}
	for i, address := range opts.Operators.Addresses {
		id, err := adapter.Identity(keys.Validator{Consensus: make([]byte, ed25519.PublicKeySize), OperatorAddress: address})
		switch {
		case err != nil:
			return fmt.Errorf("--operator: %w", err)
		case id.Operator == "" || seen[id.Operator]:
			return fault.New(fault.Config, "--operator: address %d is empty or repeated", i+1).
				Hint("give each validator its own operator account")
		}
		seen[id.Operator] = true
		opts.Operators.Addresses[i] = id.Account
	}
	for _, v := range opts.Operators.Profiles(opts.Validators) {
		profile := chain.Profile{
			CommissionRate:          v.CommissionRate,
			CommissionMaxRate:       v.CommissionMaxRate,
			CommissionMaxChangeRate: v.CommissionMaxChangeRate,
		}
		err := adapter.CheckProfile(ctx, v.Moniker, profile)
		if fault.Is(err, fault.Config) {
			return fault.MapHints(err, func(hint remedy.Advice) remedy.Advice {
				if hint != cosmos.CorrectProfile {
					return hint
				}
				return remedy.Text("set --moniker, --commission-rate, --commission-max-rate and --commission-max-change-rate accordingly")
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
