package chain_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// ledger is a chain of two nodes that make a block each second.
type ledger struct {
	began time.Time
	idle  bool // it makes none, for want of a transaction
}

func (*ledger) ChainID() string                      { return "ledger-1" }
func (*ledger) Endpoints() []chain.Endpoint          { return []chain.Endpoint{"a", "b"} }
func (*ledger) WaitTimings() (poll, _ time.Duration) { return 200 * time.Millisecond, time.Minute }

func (l *ledger) TryNodes(ctx context.Context, f func(chain.Endpoint, chain.Node) error) error {
	return chain.TryNodes(ctx, l, f)
}

func (l *ledger) Node(ctx context.Context, _ chain.Endpoint) (chain.Node, error) {
	if l.idle {
		return chain.Node{Height: 10}, ctx.Err()
	}
	return chain.Node{Height: 10 + int64(time.Since(l.began)/time.Second)}, ctx.Err()
}

func (*ledger) Set(context.Context, chain.Endpoint, int64) (chain.Set, error) {
	return chain.Set{}, errors.New("not asked")
}

func (*ledger) Commits(context.Context, chain.Endpoint, int64, int64) ([]chain.Commit, error) {
	return nil, errors.New("not told")
}

func (l *ledger) Phase(context.Context, chain.Endpoint) (chain.ConsensusPhase, error) {
	if l.idle {
		return chain.PhaseIdle, nil
	}
	return chain.PhaseDeciding, nil
}

func TestDelivery(t *testing.T) {
	t.Parallel()
	var (
		silent  = fault.New(fault.Transient, "no answer")
		refused = fault.New(fault.Chain, "wrong sequence")
		lost    = fault.New(fault.Transient, "the API server doesn't answer")
	)
	type answer struct {
		maybe bool
		err   error
	}
	for name, c := range map[string]struct {
		answers []answer // to each offer; then it is taken
		in      int64    // the block that holds it; 0: none
		expires bool
		idle    bool
		lock    []error // at each check
		offers  string  // to which nodes
		code    fault.Code
		says    string
	}{
		"taken and found": {in: 12, offers: "a"},
		"a node that may have it, and one that has":                                      {answers: []answer{{true, silent}}, in: 12, offers: "ab"},
		"a node that may have it, and one that refuses it: it may be in a block already": {answers: []answer{{true, silent}, {false, refused}}, in: 11, offers: "ab"},
		"nobody has it, and one refuses it":                                              {answers: []answer{{false, silent}, {false, refused}}, offers: "ab", code: fault.Chain, says: "send transaction AB: wrong sequence"},
		"nobody can take it before the next block":                                       {answers: []answer{{false, silent}, {false, silent}}, in: 12, offers: "aba"},
		"forgotten by the node that took it":                                             {in: 14, offers: "aa"},
		"never in a block, and too late for one":                                         {expires: true, offers: "aaa", code: fault.TimedOut, says: "send transaction AB: the transaction is in no block up to height 19, and has expired; rerun the operation"},
		"never in a block, on a chain that forgets none":                                 {offers: "aaa", code: fault.TimedOut, says: "AB, which may still be included in a block: the transaction is in no block up to height 19; rerun the operation"},
		"the lock is lost before anything was sent":                                      {lock: []error{lost}, code: fault.Transient, says: "send transaction AB: the API server"},
		"the lock is asked before each node gets it":                                     {answers: []answer{{false, silent}}, lock: []error{nil, lost}, offers: "a", code: fault.Transient, says: "send transaction AB: the API server"},
		"the lock is lost while a node has it":                                           {lock: []error{nil, lost}, expires: true, offers: "a", code: fault.Transient, says: "which may still be included up to block 19: the API server"},
		"a chain that waits for a transaction hasn't it":                                 {idle: true, answers: []answer{{true, nil}, {false, refused}}, offers: "aa", code: fault.Chain, says: "send transaction AB: wrong sequence"},
		"a chain that waits for a transaction and never makes more":                      {idle: true, offers: "aaaaaaaaaaaaa", code: fault.TimedOut, says: "may still be included in a block: chain ledger-1 produced no block after height 10 for 1m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				offers, announced, checks := "", "", 0
				r, err := chain.Deliver(t.Context(), &ledger{began: time.Now(), idle: c.idle}, chain.Delivery{
					InFlightTx: chain.InFlightTx{Hash: "AB", Until: 19, Expires: c.expires},
					Broadcast: func(e chain.Endpoint) (bool, error) {
						require.Equal(t, "AB", announced, "told before it is sent")
						offers += string(e)
						require.Equal(t, len(offers), checks, "the lock is asked each time")
						if len(offers) <= len(c.answers) {
							return c.answers[len(offers)-1].maybe, c.answers[len(offers)-1].err
						}
						return true, nil
					},
					Find: func(_ chain.Endpoint, height int64) (*chain.TxResult, error) {
						if c.in == 0 || height < c.in {
							return nil, nil
						}
						return &chain.TxResult{Height: c.in}, nil
					},
				}, chain.Origin{
					OnSending: func(hash string) { announced += hash },
					CheckLock: func(context.Context) error {
						checks++
						if checks <= len(c.lock) {
							return c.lock[checks-1]
						}
						return nil
					},
				})
				require.Equal(t, c.offers, offers)
				if c.says != "" {
					require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
					require.ErrorContains(t, err, c.says)
					require.Zero(t, r)
					return
				}
				require.NoError(t, err)
				require.Equal(t, chain.Receipt{Sent: true, Hash: "AB", Height: c.in}, r)
			})
		})
	}
}

func TestAWaitWithoutLimitGoesOnWhileTheChainWaitsForATransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open := time.Now().Add(2 * time.Minute)
		done := func(context.Context, chain.Endpoint) (bool, error) { return time.Now().After(open), nil }
		l := &ledger{began: time.Now(), idle: true}
		require.NoError(t, chain.AwaitBlock(t.Context(), l, chain.NoBlockLimit, done))
		require.True(t, time.Now().After(open))
		began := time.Now()
		require.NoError(t, chain.AwaitBlock(t.Context(), l, 3, nil), "nothing is under way")
		require.WithinRange(t, time.Now(), began.Add(5*time.Second), began.Add(10*time.Second), "virtual time: the chain had its chance to make a block")
	})
}

func TestTheTimeThatALookTakesIsNoStandstill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		looks := 0
		require.NoError(t, chain.AwaitBlock(t.Context(), &ledger{began: time.Now()}, chain.NoBlockLimit, func(context.Context, chain.Endpoint) (bool, error) {
			time.Sleep(2 * time.Minute) // while the chain makes its blocks
			looks++
			return looks == 3, nil
		}))
	})
}

func TestAQuestionThatNobodyAnswersEndsThoughTheChainGoesOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := chain.AwaitBlock(ctx, &ledger{began: time.Now()}, 5, func(context.Context, chain.Endpoint) (bool, error) {
			return false, fault.New(fault.Transient, "busy")
		})
		require.True(t, fault.HasCode(err, fault.TimedOut), "%v", err)
		require.ErrorContains(t, err, "no node of chain ledger-1 responded for 1m0s")
	})
}
