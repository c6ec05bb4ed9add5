//go:build integration && daemons

package integration

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/localnet"
	"github.com/rollcall-dev/rollcall/test/wallet"
)

// signOffline stakes and unstakes a validator for each kind of account, with signatures of the
// daemon's own CLI.
func signOffline(t *testing.T, d daemons.Daemon, o localnet.Options) {
	n, w := localnet.Start(t, o), wallet.New(t, o.Daemon.Path)
	a, err := cosmos.New(daemonOptions(d), n.ChainID, []chain.Endpoint{chain.Endpoint(n.RPC(0))})
	require.NoError(t, err)
	for i, account := range []wallet.Account{wallet.OneKey, wallet.Multisig} {
		k := n.Validator(n.Size() - 1 - i) // its node does not run, and the others keep the quorum
		k.Operator, k.OperatorAddress = nil, w.Address(t, account)
		n.Transact(0, "bank", "send", "operator", k.OperatorAddress, "2"+daemonStake(d), "--gas-prices", o.MinGasPrices)
		id, err := a.Identity(k)
		require.NoError(t, err)
		send := func(want chain.Status, effect func(chain.Origin) (chain.Receipt, error)) {
			_, err := effect(chain.Origin{Offline: &chain.OfflineSigning{}})
			required, prepared := errors.AsType[*chain.SignatureRequiredError](err)
			require.True(t, prepared, "%v", err)
			signed := w.Sign(t, wallet.Request{Account: account, Unsigned: required.JSON, Commands: cosmos.SigningCommands(n.ChainID, required.UnsignedTx)})
			receipt, err := effect(chain.Origin{Offline: &chain.OfflineSigning{Prepared: &required.UnsignedTx, Signed: []byte(signed)}})
			require.NoError(t, err)
			n.WaitHeight(0, receipt.Effective)

			record, err := a.Record(t.Context(), chain.Identity{Address: id.Address})
			require.NoError(t, err)
			require.Equal(t, want, record.Status)
			require.Equal(t, id.Operator, record.Operator, "the operator that the consensus key leads to")
		}
		send(chain.Bonded, func(origin chain.Origin) (chain.Receipt, error) {
			return a.Stake(t.Context(), chain.StakeRequest{Keys: k, Moniker: account.Name, Amount: daemonStake(d), Origin: origin})
		})
		send(chain.Unstaking, func(origin chain.Origin) (chain.Receipt, error) {
			return a.Unstake(t.Context(), chain.OperatorRequest{Keys: k, Origin: origin})
		})
	}
}
