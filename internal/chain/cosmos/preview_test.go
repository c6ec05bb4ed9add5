package cosmos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func planned(t *testing.T, effect chain.TxKind) chain.PlannedTx {
	t.Helper()
	return chain.PlannedTx{Kind: effect, StakeRequest: request(t, words12)}
}

func TestARefusalForFundsNamesTheUnbondingTokens(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		missing   int64
		says      string
		temporary bool
	}{
		"they are enough":     {2, "2stake is still unbonding, and returns to the account by itself at 2023-11-14T22:15:00Z; rerun after 2023-11-14T22:15:00Z, or send at least 2stake", true},
		"they are not enough": {4, "3stake is still unbonding, and returns to the account by itself at 2023-11-14T22:15:00Z, but that is not enough; send at least 4stake", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newcomer(t)
			f.unbonding, f.balances[mustOperator(t, nil, words12).account] = 3, 60000000-c.missing
			err := adapterFor(t, f).Preflight(t.Context(), request(t, words12))
			require.Equal(t, fault.Chain, fault.CodeOf(err))
			require.ErrorContains(t, err, c.says)
			if c.temporary {
				require.ErrorAs(t, err, new(*chain.TemporaryError))
			} else {
				require.NotErrorAs(t, err, new(*chain.TemporaryError))
			}
		})
	}
}

func TestAPreviewReportsWhenMaxEntriesEnds(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.unbonding = 7
	var temporary *chain.TemporaryError
	require.ErrorAs(t, adapterFor(t, f).Preview(t.Context(), planned(t, chain.TxUnstake)), &temporary)
	require.Equal(t, fault.Chain, fault.CodeOf(temporary))
	require.Equal(t, 100*time.Second, temporary.Remaining.Round(time.Second))
}

func TestTheLastValidatorMayLeaveAfterItsSuccessor(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.record.status, f.others = bondBonded, nil
	a, tx := adapterFor(t, f), planned(t, chain.TxUnstake)
	require.ErrorContains(t, a.Preview(t.Context(), tx), "is the last validator")
	tx.EarlierJoins = map[string]int64{"successor": 50}
	require.NoError(t, a.Preview(t.Context(), tx))
	_, err := unstake(t, a)
	require.ErrorContains(t, err, "is the last validator")
	require.Empty(t, f.sent())
}

func TestAPreviewCountsEarlierStakesAndReservesNoPlace(t *testing.T) {
	t.Parallel()
	f := newcomer(t)
	f.balances[mustOperator(t, nil, words12).account] = 100000000
	for seed := byte(3); len(f.others) < 19; seed++ { // of 20 places
		f.others = append(f.others, somebody(t, seed, 100))
	}
	a, tx := adapterFor(t, f), planned(t, chain.TxStake)
	require.NoError(t, a.Preview(t.Context(), tx))
	require.NoError(t, a.PreviewSlot(t.Context(), tx))
	require.Empty(t, a.reservedSlots)
	tx.EarlierJoins = map[string]int64{"earlier": 60}
	require.ErrorContains(t, a.Preview(t.Context(), tx), "the set is full (max_validators 20)")
	require.ErrorContains(t, a.PreviewSlot(t.Context(), tx), "the set is full (max_validators 20)")
}

func TestAPreviewDoesNotWaitForAJailPeriod(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.record.jailed, f.still = true, true
	f.answers[pathSigningInfo] = message(nil).addMessage(1, message(nil).addMessage(4, message(nil).addUint(1, 1700000100)))
	a, tx := adapterFor(t, f), planned(t, chain.TxUnjail)
	require.ErrorAs(t, a.Preview(t.Context(), tx), new(*chain.TemporaryError))
	a.maxJailWait = time.Hour
	require.NoError(t, a.Preview(t.Context(), tx), "the transaction itself would wait")
}
