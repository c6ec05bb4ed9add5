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

// addOperatorFlags adds the flags of the command "new node" that set each validator's operator address, moniker and commission.
func addOperatorFlags(cmd *cobra.Command, operators *devnet.ValidatorDetails) {
	flags := cmd.Flags()
	flags.StringSliceVar(&operators.OperatorAddresses, "operator", nil,
		"comma-separated account address of each validator's operator; the cluster then gets no operator key, and transactions are signed offline")
	flags.StringArrayVar(&operators.Monikers, "moniker", nil, "public name of a validator; repeat the flag for each validator")
	flags.StringVar(&operators.Rate, "commission-rate", "", "commission rate, from 0 to 1; defaults to the profile's rate, or 0.1")
	flags.StringVar(&operators.MaxRate, "commission-max-rate", "",
		"maximum commission rate, which can never be changed; defaults to the profile's rate, or 0.2")
	flags.StringVar(&operators.MaxChangeRate, "commission-max-change-rate", "",
		"maximum daily change of the rate, which can never be changed; defaults to the profile's rate, or 0.01")
}

// checkOperators verifies that the chain would accept the operator addresses, monikers and commission rates. It also replaces each address in
// opts with the account address in the chain's canonical form.
func checkOperators(ctx context.Context, adapter *cosmos.Adapter, opts *devnet.Options) error {
	seen := map[string]bool{}
	for i, address := range opts.ValidatorDetails.OperatorAddresses {
		// Only the address is checked here, so an all-zero consensus key is enough.
		identity, err := adapter.Identity(keys.Validator{Consensus: make([]byte, ed25519.PublicKeySize), OperatorAddress: address})
		switch {
		case err != nil:
			return fmt.Errorf("--operator: %w", err)
		case identity.Operator == "" || seen[identity.Operator]:
			return fault.New(fault.Config, "--operator: address %d is empty or repeated", i+1).
				WithAdvice("give each validator its own operator account")
		}
		seen[identity.Operator] = true
		opts.ValidatorDetails.OperatorAddresses[i] = identity.Account
	}
	for _, validator := range opts.ValidatorDetails.Profiles(opts.Validators) {
		profile := chain.ValidatorProfile{
			CommissionRate:          validator.CommissionRate,
			CommissionMaxRate:       validator.CommissionMaxRate,
			CommissionMaxChangeRate: validator.CommissionMaxChangeRate,
		}
		err := adapter.CheckProfile(ctx, validator.Moniker, profile)
		if fault.HasCode(err, fault.Config) {
			return fault.MapAdvice(err, func(hint remedy.Advice) remedy.Advice {
				if hint != cosmos.CorrectProfileAdvice {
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
