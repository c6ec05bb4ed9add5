package staking

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// sentAt is the height of a fakeChain when a test begins.
const sentAt = 100

// fakeChain produces a block each second unless it is halted or idle, and reports one state for every transaction.
type fakeChain struct {
	chain.Adapter
	began        time.Time
	halted, idle bool
	state        chain.TxState
	status       chain.Status
	lag          int64 // of the staking records
}

func (c *fakeChain) height() int64 {
	if c.halted || c.idle {
		return sentAt
	}
	return sentAt + int64(time.Since(c.began)/time.Second)
}

func (*fakeChain) Endpoints() []chain.Endpoint { return []chain.Endpoint{"node"} }

func (c *fakeChain) Node(context.Context, chain.Endpoint) (chain.Node, error) {
	return chain.Node{Height: c.height(), BlockTime: c.began.Add(time.Duration(c.height()-sentAt) * time.Second)}, nil
}

func (*fakeChain) Commits(context.Context, chain.Endpoint, int64, int64) ([]chain.Commit, error) {
	return nil, fault.New(fault.Transient, "the fake has no commits")
}

func (c *fakeChain) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	if c.idle {
		return chain.PhaseIdle, nil
	}
	return chain.PhaseDeciding, nil
}

func (c *fakeChain) Outcome(context.Context, chain.InFlightTx) (chain.TxOutcome, error) {
	return chain.TxOutcome{State: c.state, Height: c.height()}, nil
}

func (c *fakeChain) Record(context.Context, chain.Identity) (chain.StakingRecord, error) {
	return chain.StakingRecord{Status: c.status, Height: c.height() - c.lag}, nil
}

// sessionWith returns a session on a fake API server. Validator 0 is desired, and has the transaction in flight.
func sessionWith(t *testing.T, c fakeChain, tx v1alpha1.InFlightTx) *step.Session {
	t.Helper()
	f := steptest.New(0)
	f.Network.Spec.Token, f.Network.Status.Token = 3, 7
	tx.Hash, tx.Sequence = "AB", "1"
	network.EnsureRosterEntry(f.Network, 0).InFlight = &tx
	s := f.Session(t)
	c.began = time.Now()
	s.LockHold, s.DesiredValidators, s.Adapter, s.Workload = nil, roster.Ordinals{0}, &c, workload.New(s.Clients, s.Network)
	return s
}

func TestWhichTransactionsLeaveTheRoster(t *testing.T) {
	t.Parallel()
	stake := v1alpha1.InFlightTx{Kind: v1alpha1.TxStake, Height: sentAt - 1, Account: "alice"}
	// Only the staking record shows the effect of a transaction without an account sequence.
	unsequenced := func(kind v1alpha1.TxKind, height int64) v1alpha1.InFlightTx {
		return v1alpha1.InFlightTx{Kind: kind, Height: height}
	}
	pending := func(status chain.Status) fakeChain { return fakeChain{state: chain.TxPending, status: status} }
	for name, c := range map[string]struct {
		chain          fakeChain
		tx             v1alpha1.InFlightTx
		forget, leaves bool
	}{
		"included":                          {chain: fakeChain{state: chain.TxIncluded}, tx: stake, leaves: true},
		"included above the staking record": {chain: fakeChain{state: chain.TxIncluded, lag: 1}, tx: stake},
		"pending with a sequence":           {chain: pending(chain.Bonded), tx: stake},
		"forgotten by a user":               {chain: pending(chain.Unstaked), tx: stake, forget: true, leaves: true},
		"a bonded stake":                    {chain: pending(chain.Bonded), tx: unsequenced(v1alpha1.TxStake, sentAt-1), leaves: true},
		"a waiting stake":                   {chain: pending(chain.Waiting), tx: unsequenced(v1alpha1.TxStake, sentAt-1), leaves: true},
		"a stake without an effect":         {chain: pending(chain.Unstaked), tx: unsequenced(v1alpha1.TxStake, sentAt-1)},
		"a record from before it was sent":  {chain: pending(chain.Bonded), tx: unsequenced(v1alpha1.TxStake, sentAt)},
		"an unstake with an effect":         {chain: pending(chain.Unstaking), tx: unsequenced(v1alpha1.TxUnstake, sentAt-1), leaves: true},
		"an unstake without an effect":      {chain: pending(chain.Bonded), tx: unsequenced(v1alpha1.TxUnstake, sentAt-1)},
		"a rotation":                        {chain: pending(chain.Bonded), tx: unsequenced(v1alpha1.TxRotate, sentAt-1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := sessionWith(t, c.chain, c.tx)
				if c.forget {
					s.Network.Annotations = map[string]string{network.ForgetTxAnnotation: "ab"}
				}
				require.NoError(t, RemoveSettledTxs(t.Context(), s))
				stored, err := s.Store.Get(t.Context())
				require.NoError(t, err)
				require.Equal(t, c.leaves, network.InFlightTxOf(stored, 0) == nil)
			})
		})
	}
}

func TestHowTheWaitForATransactionEnds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		halted, idle              bool
		expires, planning, resume bool
		code                      fault.Code
		leaves                    bool
	}{
		"overdue":                                {code: fault.Refused},
		"overdue in a plan":                      {planning: true, code: fault.Refused},
		"overdue in the plan of a resumed run":   {planning: true, resume: true},
		"overdue in a step of a resumed run":     {resume: true, code: fault.Refused},
		"pending above its timeout height":       {expires: true, code: fault.TimedOut},
		"on a halted chain":                      {halted: true, code: fault.TimedOut},
		"on a halted chain in a plan":            {halted: true, planning: true},
		"on an idle chain with a timeout height": {idle: true, expires: true, leaves: true},
		"on an idle chain without one":           {idle: true, code: fault.Refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				tx := v1alpha1.InFlightTx{Kind: v1alpha1.TxStake, Account: "alice", Height: sentAt, Until: sentAt + 20, Expires: c.expires}
				s := sessionWith(t, fakeChain{halted: c.halted, idle: c.idle, state: chain.TxPending}, tx)
				s.Common.Operation, s.Common.Resume = operation.Roll, c.resume
				err := awaitAll(t.Context(), s, c.planning)
				require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
				require.Equal(t, c.leaves, network.InFlightTxOf(s.Network, 0) == nil)
				if !c.halted && !c.idle {
					r, err := s.Adapter.Record(t.Context(), chain.Identity{})
					require.NoError(t, err)
					require.GreaterOrEqual(t, r.Height, tx.Until, "the wait lasts while the transaction is due")
				}
			})
		})
	}
}

func TestOnlyTheSameChangeRepeatsATransaction(t *testing.T) {
	t.Parallel()
	operations := []step.Operation{
		operation.ScaleUp, operation.ScaleDown, operation.Replace, operation.Remove, operation.Unjail, operation.Resync, operation.Rotate, operation.Roll,
	}
	for _, c := range []struct {
		kind           v1alpha1.TxKind
		desired, named bool
		want           []step.Operation
	}{
		{kind: v1alpha1.TxStake, desired: true, want: []step.Operation{operation.ScaleUp, operation.Replace}},
		{kind: v1alpha1.TxStake},
		{kind: v1alpha1.TxUnstake, want: []step.Operation{operation.ScaleDown, operation.Replace, operation.Remove}},
		{kind: v1alpha1.TxUnstake, desired: true},
		{kind: v1alpha1.TxUnjail, desired: true, want: []step.Operation{operation.ScaleUp, operation.Replace}},
		{kind: v1alpha1.TxUnjail, named: true, want: []step.Operation{operation.Unjail, operation.Resync}},
		{kind: v1alpha1.TxRotate, named: true, want: []step.Operation{operation.Rotate}},
		{kind: v1alpha1.TxRotate, desired: true},
	} {
		s := sessionWith(t, fakeChain{}, v1alpha1.InFlightTx{Kind: c.kind})
		if !c.desired {
			s.DesiredValidators = nil
		}
		if c.named {
			s.Common.Names = step.Names{"validator-0"}
		}
		var got []step.Operation
		for _, op := range operations {
			s.Common.Operation = op
			if thisRunRepeatsTx(s, 0) {
				got = append(got, op)
			}
		}
		require.Equal(t, c.want, got, "%+v", c)
	}
}
