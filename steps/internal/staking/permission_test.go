package staking

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestATransactionIsSentOnlyWithTheKeysOfTheCensus(t *testing.T) {
	t.Parallel()
	own := steptest.Address(1)
	for name, c := range map[string]struct {
		observed                   chain.Identity
		status                     chain.Status
		noOperatorKey, noPublicKey bool
		want                       fault.Code
	}{
		"the same keys":                     {observed: chain.Identity{Address: strings.ToLower(own), Operator: "1"}},
		"an unknown operator":               {observed: chain.Identity{Address: own}},
		"another consensus key":             {observed: chain.Identity{Address: steptest.Address(2), Operator: "1"}, want: fault.Refused},
		"another operator":                  {observed: chain.Identity{Address: own, Operator: "2"}, want: fault.Refused},
		"no public key":                     {observed: chain.Identity{Address: own}, noPublicKey: true, want: fault.Transient},
		"no operator key":                   {observed: chain.Identity{Address: own}, noOperatorKey: true, want: fault.Config},
		"no operator key after a tombstone": {observed: chain.Identity{Address: own}, noOperatorKey: true, status: chain.Tombstoned},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			if c.noOperatorKey {
				f.Network.Spec.Keys.OperatorEntry = "operator"
			}
			s := f.Session(t)
			loaded, err := s.ReadKeys(t.Context(), []int{1})
			require.NoError(t, err)
			k := loaded[1]
			if c.noPublicKey {
				k.Consensus = nil
			}
			move := BatchAction{Send: func(context.Context, *Sender, census.Validator, keys.Validator) (chain.Receipt, error) {
				return chain.Receipt{Sent: true}, nil
			}}
			receipt, err := sendOne(t.Context(), NewSender(s, 1), move, census.Validator{Ordinal: 1, Identity: c.observed, StakingRecord: chain.StakingRecord{Status: c.status}}, k)
			require.Equal(t, c.want, fault.CodeOf(err), "%v", err)
			require.Equal(t, c.want == fault.OK, receipt.Sent)
		})
	}
}

func TestOnlyTheAcceptedSignatureIsSent(t *testing.T) {
	t.Parallel()
	accepted := v1alpha1.PreparedTx{Kind: v1alpha1.TxStake, SubmittedBy: steptest.RunUID}
	for name, c := range map[string]struct {
		prepared  v1alpha1.PreparedTx
		signedFor string
		sent      bool
	}{
		"this run has accepted it":    {accepted, "validator-1", true},
		"it is another validator's":   {accepted, "validator-2", false},
		"another run has accepted it": {v1alpha1.PreparedTx{Kind: v1alpha1.TxStake, SubmittedBy: "other"}, "validator-1", false},
		"it is of another kind":       {v1alpha1.PreparedTx{Kind: v1alpha1.TxUnstake, SubmittedBy: steptest.RunUID}, "validator-1", false},
		"it was used before":          {v1alpha1.PreparedTx{Kind: v1alpha1.TxStake, SubmittedBy: steptest.RunUID, Hash: "00"}, "validator-1", false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Keys.Offline, network.EnsureRosterEntry(f.Network, 1).Prepared = true, &c.prepared
			s := f.Session(t)
			s.Common.SignedTx.Validator, s.Common.SignedTx.JSON = c.signedFor, "{}"
			receipt, err := NewSender(s, 1).Transact(t.Context(), keys.Validator{Ordinal: 1}, v1alpha1.TxStake, func(o chain.Origin) (chain.Receipt, error) {
				if o.Offline.Signed == nil {
					return chain.Receipt{}, &chain.SignatureRequiredError{}
				}
				return chain.Receipt{Sent: true, Hash: "AB"}, nil
			})
			require.Equal(t, c.sent, receipt.Sent)
			require.Equal(t, !c.sent, fault.HasCode(err, fault.SignatureRequired), "%v", err)
			require.Equal(t, !c.sent, network.PreparedTxOf(s.Network, 1).Pending(), "a signature is used once")
		})
	}
}

func TestATransactionThatNeedsNoSignatureUsesNone(t *testing.T) {
	t.Parallel()
	for name, offline := range map[string]bool{"the run has the operator key": false, "the chain has the effect already": true} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Keys.Offline, network.EnsureRosterEntry(f.Network, 1).Prepared = offline, &v1alpha1.PreparedTx{Kind: v1alpha1.TxStake}
			s := f.Session(t)
			_, err := NewSender(s, 1).Transact(t.Context(), keys.Validator{Ordinal: 1}, v1alpha1.TxStake, func(o chain.Origin) (chain.Receipt, error) {
				require.Equal(t, offline, o.Offline != nil)
				return chain.Receipt{Sent: !offline, Hash: "AB"}, nil
			})
			require.NoError(t, err)
			require.True(t, network.PreparedTxOf(s.Network, 1).Pending())
		})
	}
}

// fakeStakes gives a new stake a voting power.
type fakeStakes struct {
	chain.Adapter
	power int64
}

func (c fakeStakes) Power(string) (int64, error) { return c.power, nil }

func TestATransactionIsSentAgainOnlyIfItIsStillSafe(t *testing.T) {
	t.Parallel()
	const subject = 4
	unstaked := func(f *steptest.Fake) { f.Validators[subject].Status = chain.Unstaked }
	rotating := func(key int, remote bool) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			network.EnsureRosterEntry(f.Network, subject).Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate, ToKey: steptest.Address(key), RemoteSigner: remote}
		}
	}
	justStopped := func(f *steptest.Fake) { f.Validators[2].IsUnreachable = true } // the commits still have its signature
	for name, c := range map[string]struct {
		operation step.Operation
		kind      v1alpha1.TxKind
		change    func(*steptest.Fake)
		stake     int64
		refusal   string
	}{
		"a small stake":                     {operation.ScaleUp, v1alpha1.TxStake, unstaked, 1, ""},
		"a stake that could halt the chain": {operation.ScaleUp, v1alpha1.TxStake, unstaked, steptest.VotingPower, "could halt the chain"},
		"a rotation with its key":           {operation.Rotate, v1alpha1.TxRotate, rotating(subject, false), 0, ""},
		"a rotation whose key has changed":  {operation.Rotate, v1alpha1.TxRotate, rotating(steptest.SpareKey, false), 0, "changed during the rotation"},
		"a rotation to a remote signer":     {operation.Rotate, v1alpha1.TxRotate, rotating(subject, true), 0, "changed during the rotation"},
		"a rotation without a transition":   {operation.Rotate, v1alpha1.TxRotate, func(*steptest.Fake) {}, 0, ""},
		"an unjailing during a rotation":    {operation.Unjail, v1alpha1.TxUnjail, rotating(steptest.SpareKey, false), 0, ""},
		"an unstake as another node stops":  {operation.ScaleDown, v1alpha1.TxUnstake, justStopped, 0, "do not show yet whether validator-2 signs"},
		"a rotation as another node stops":  {operation.Rotate, v1alpha1.TxRotate, justStopped, 0, "cannot be restarted safely"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.change(f)
			s := f.Session(t)
			s.Common.Operation, s.Adapter = c.operation, fakeStakes{s.Adapter, c.stake}
			err := NewSender(s, subject).checkRebroadcast(t.Context(), c.kind)
			if c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
		})
	}
}
