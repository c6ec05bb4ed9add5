// Package conformance is the test suite that every chain adapter must pass, on a real network or on
// a fake whose name identifies it as a fake.
//
// It checks the guarantees of package chain. A stake or an unstake returns when its transaction is in a
// block, is sent once even if the response is lost, and changes the set. Queries use explicit heights.
// Errors have the right code and contain no keys. A case that does not apply to a chain is reported with
// the reason, never omitted.
package conformance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// TableEnv names a file that gets a line for every case: adapter, case, result,
// separated by tabs.
const TableEnv = "ROLLCALL_CONFORMANCE"

const (
	waitTimeout = 2 * time.Minute
	poll        = 100 * time.Millisecond
)

// Network is a running network, for one adapter.
type Network struct {
	// Name is the adapter's name in the file of TableEnv.
	Name    string
	ChainID string
	// Endpoints of at least two nodes that are in sync.
	Endpoints []chain.Endpoint
	// New creates the adapter under test.
	New func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error)
	// Newcomers are two validators with keys and, where the chain has them, funds.
	// Their nodes run and are in sync, and they aren't staked.
	Newcomers [2]keys.Validator
	Amount    string
	// IsBroadcast reports whether an HTTP request's body broadcasts a transaction.
	IsBroadcast func(body []byte) bool
	// Leaving is the status that the chain reports after an unstake has taken effect.
	Leaving chain.Status
	// Jail gets a validator jailed. If the chain cannot do that, NoJail gives the reason instead.
	Jail   func(t *testing.T, v keys.Validator)
	NoJail string
}

// suite holds the state of one call of Run.
type suite struct {
	Network
	adapter chain.Adapter
	mu      sync.Mutex
	errors  []error // every error so far; the last case checks that none quotes a key
}

// Run runs every case in order. Each case starts from the state that the previous case has left.
func Run(t *testing.T, n Network) {
	a, err := n.New(n.ChainID, n.Endpoints)
	require.NoError(t, err)
	s := &suite{Network: n, adapter: a}
	first, second := n.Newcomers[0], n.Newcomers[1]

	s.run(t, "options that match the chain pass the check", func(t *testing.T) {
		require.NoError(t, s.adapter.Check(t.Context(), []chain.Identity{s.identity(t, first), s.identity(t, second)}))
	})
	s.run(t, "a validator without stake is Unstaked", func(t *testing.T) { require.Equal(t, chain.Unstaked, s.record(t, first).Status) })
	s.run(t, "preflight accepts a valid stake", func(t *testing.T) {
		require.NoError(t, s.adapter.Preflight(t.Context(), s.stakeRequest(first)))
	})
	s.run(t, "a lost lock stops a stake before it is sent", s.lostLock)
	s.run(t, "a stake is included, joins at the reported height, and signs", func(t *testing.T) { s.joins(t, first) })
	s.run(t, "a repeated stake sends nothing", func(t *testing.T) {
		r := s.mustStake(t, s.adapter.Stake, s.stakeRequest(first))
		require.False(t, r.Sent)
		require.NotEmpty(t, r.Detail)
	})
	s.run(t, "a staked validator is Bonded, with the power of its stake", func(t *testing.T) {
		r := s.record(t, first)
		want, err := s.adapter.Power(s.Amount)
		require.NoError(t, err)
		require.Equal(t, chain.Bonded, r.Status)
		require.Equal(t, want, r.Power)
		require.False(t, r.Foreign)
	})
	s.run(t, "a stake whose response is lost is sent once", s.lostResponse)
	s.run(t, "an unstake is included and leaves at the reported height", func(t *testing.T) { s.leaves(t, second) })
	s.run(t, "an unstaked validator has the chain's leaving status", func(t *testing.T) {
		require.Equal(t, s.Leaving, s.record(t, second).Status)
	})
	s.run(t, "a repeated unstake sends nothing", func(t *testing.T) {
		require.False(t, s.mustUnstake(t, s.adapter.Unstake, s.unstakeRequest(second)).Sent)
	})
	s.run(t, "an unstaked validator can be staked again", func(t *testing.T) { s.joins(t, second) })
	s.run(t, "two concurrent unstakes of one validator send one transaction", s.concurrentUnstakes)
	s.run(t, "every query and transaction refuses a node of another chain", s.wrongChain)
	s.run(t, "an invalid response is an error that names the node", s.invalidResponses)
	s.run(t, "a request to an unresponsive node times out", s.unresponsiveNode)
	s.run(t, "another node is queried when a node is down", s.nodeDown)
	if n.NoJail != "" {
		s.notApplicable(t, "a jailed validator is Jailed, and unjail releases it", n.NoJail)
	} else {
		s.run(t, "a jailed validator is Jailed, and unjail releases it", s.jailed)
	}
	s.run(t, "no error quotes a key", func(t *testing.T) {
		require.NotEmpty(t, s.errors)
		for _, err := range s.errors {
			for _, v := range n.Newcomers {
				if len(v.Operator) > 0 {
					require.NotContains(t, err.Error(), string(v.Operator))
				}
			}
		}
	})
}

func (s *suite) run(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	result := "FAILED"
	if t.Run(name, f) {
		result = "passed"
	}
	s.note(t, name, result)
}

// notApplicable records a case that does not apply to the chain.
func (s *suite) notApplicable(t *testing.T, name, why string) {
	t.Helper()
	t.Logf("%s: not applicable to this chain: %s", name, why)
	s.note(t, name, "n/a: "+why)
}

func (s *suite) note(t *testing.T, name, result string) {
	t.Helper()
	path := os.Getenv(TableEnv)
	if path == "" {
		return
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	_, err = fmt.Fprintf(f, "%s\t%s\t%s\n", s.Name, name, result)
	require.NoError(t, errors.Join(err, f.Close()))
}

func (s *suite) stakeRequest(v keys.Validator) chain.StakeRequest {
	return chain.StakeRequest{
		Keys: v, Moniker: fmt.Sprintf("validator-%d", v.Ordinal), Amount: s.Amount,
		Origin: chain.Origin{Token: 7, Run: "conformance"},
	}
}

func (s *suite) unstakeRequest(v keys.Validator) chain.UnstakeRequest {
	return chain.UnstakeRequest{Keys: v, Origin: chain.Origin{Token: 7, Run: "conformance"}}
}

func (s *suite) identity(t *testing.T, v keys.Validator) chain.Identity {
	t.Helper()
	id, err := s.adapter.Identity(v)
	require.NoError(t, err)
	require.NotEmpty(t, id.Operator)
	require.Equal(t, keys.Address(v.Consensus), id.Address)
	return id
}

func (s *suite) record(t *testing.T, v keys.Validator) chain.Record {
	t.Helper()
	r, err := s.adapter.Record(t.Context(), s.identity(t, v))
	require.NoError(t, err)
	require.Positive(t, r.Height)
	return r
}

func (s *suite) mustStake(
	t *testing.T, f func(context.Context, chain.StakeRequest) (chain.Receipt, error), r chain.StakeRequest,
) chain.Receipt {
	t.Helper()
	receipt, err := f(t.Context(), r)
	require.NoError(t, err)
	return receipt
}

func (s *suite) mustUnstake(
	t *testing.T, f func(context.Context, chain.UnstakeRequest) (chain.Receipt, error), r chain.UnstakeRequest,
) chain.Receipt {
	t.Helper()
	receipt, err := f(t.Context(), r)
	require.NoError(t, err)
	return receipt
}

// requireFault checks an error's code, and keeps the error for the check that no error quotes a key.
func (s *suite) requireFault(t *testing.T, err error, codes ...fault.Code) {
	t.Helper()
	require.Error(t, err)
	require.Contains(t, codes, fault.CodeOf(err), "%v", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.errors = append(s.errors, err)
}

// setAt returns the set at a height, once the first node has it.
func (s *suite) setAt(t *testing.T, height int64) chain.Set {
	t.Helper()
	var set chain.Set
	s.eventually(t, fmt.Sprintf("a set at height %d", height), func() (err error) {
		set, err = s.adapter.Set(t.Context(), s.Endpoints[0], height)
		return err
	})
	require.Equal(t, height, set.Height)
	return set
}

func (s *suite) eventually(t *testing.T, what string, f func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			require.NoError(t, err, "no %s within %s", what, waitTimeout)
		case <-time.After(poll):
		}
	}
}

func (s *suite) joins(t *testing.T, v keys.Validator) {
	id := s.identity(t, v)
	r := s.mustStake(t, s.adapter.Stake, s.stakeRequest(v))
	s.requireSent(t, r)
	_, before := s.setAt(t, r.Effective-1).Find(id.Address)
	require.False(t, before, "in the set before height %d", r.Effective)
	m, ok := s.setAt(t, r.Effective).Find(id.Address)
	require.True(t, ok, "in the set at height %d", r.Effective)
	require.Positive(t, m.Power)
	height := r.Effective
	s.eventually(t, "signature of the new validator", func() error {
		commits, err := s.adapter.Commits(t.Context(), s.Endpoints[0], height, height)
		if err != nil {
			return err
		}
		if commits[0].Signed(id.Address) {
			return nil
		}
		height++
		return fmt.Errorf("no signature up to height %d", height-1)
	})
	commits, err := s.adapter.Commits(t.Context(), s.Endpoints[0], r.Effective-1, height)
	require.NoError(t, err)
	for _, c := range commits {
		_, member := c.Votes[id.Address]
		require.Equal(t, c.Height >= r.Effective, member, "a commit has the votes of the set of its own height, %d", c.Height)
	}
}

func (s *suite) requireSent(t *testing.T, r chain.Receipt) {
	t.Helper()
	require.True(t, r.Sent)
	require.NotEmpty(t, r.Hash)
	require.Equal(t, strings.ToUpper(r.Hash), r.Hash)
	require.Positive(t, r.Height)
	require.Greater(t, r.Effective, r.Height)
}

func (s *suite) leaves(t *testing.T, v keys.Validator) {
	id := s.identity(t, v)
	r := s.mustUnstake(t, s.adapter.Unstake, s.unstakeRequest(v))
	s.requireSent(t, r)
	_, before := s.setAt(t, r.Effective-1).Find(id.Address)
	require.True(t, before, "in the set before height %d", r.Effective)
	_, after := s.setAt(t, r.Effective).Find(id.Address)
	require.False(t, after, "in the set at height %d", r.Effective)
}

var errLock = fault.New(fault.LockLost, "another run holds the lock")

func (s *suite) lostLock(t *testing.T) {
	proxy := s.startProxy(t)
	r := s.stakeRequest(s.Newcomers[0])
	var recorded chain.InFlight
	r.Origin.Record = func(_ context.Context, tx chain.InFlight) error {
		recorded = tx
		return nil
	}
	r.Origin.Check = func(context.Context) error { return errLock }
	_, err := proxy.adapter.Stake(t.Context(), r)
	require.ErrorIs(t, err, errLock)
	outcome, unknown := s.adapter.Outcome(t.Context(), recorded)
	require.NoError(t, unknown)
	require.Positive(t, outcome.Height)
	if !recorded.Expires || outcome.Height < recorded.Until {
		require.Equal(t, chain.TxPending, outcome.State, "another process cannot know that it was not sent")
	}
	s.requireFault(t, err, fault.LockLost)
	require.Empty(t, proxy.broadcasts())
	require.Equal(t, chain.Unstaked, s.record(t, s.Newcomers[0]).Status)
}

func (s *suite) lostResponse(t *testing.T) {
	proxy := s.startProxy(t)
	proxy.loseAnswers(1)
	var announced []string
	request := s.stakeRequest(s.Newcomers[1])
	request.Origin.Sending = func(hash string) { announced = append(announced, hash) }
	var recorded chain.InFlight
	request.Origin.Record = func(_ context.Context, tx chain.InFlight) error {
		recorded = tx
		return nil
	}
	r := s.mustStake(t, proxy.adapter.Stake, request)
	s.requireSent(t, r)
	require.Equal(t, r.Hash, recorded.Hash)
	s.eventually(t, "another adapter to learn the outcome", func() error {
		o, err := s.adapter.Outcome(t.Context(), recorded)
		if err == nil && o.State != chain.TxIncluded && o.State != chain.TxSequenceUsed {
			err = fmt.Errorf("the transaction is %s at height %d", o.State, o.Height)
		}
		return err
	})
	require.Contains(t, announced, r.Hash, "the hash is reported before the transaction is sent")
	require.Len(t, proxy.broadcasts(), 1, "different transactions")
	id := s.identity(t, s.Newcomers[1])
	_, ok := s.setAt(t, r.Effective).Find(id.Address)
	require.True(t, ok)
}

func (s *suite) concurrentUnstakes(t *testing.T) {
	v := s.Newcomers[1]
	hashes := map[string]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			r, err := s.adapter.Unstake(t.Context(), s.unstakeRequest(v))
			if err != nil {
				t.Errorf("unstake: %v", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if r.Sent {
				hashes[r.Hash] = true
			}
		})
	}
	wg.Wait()
	require.Len(t, hashes, 1)
}

// callEach calls the adapter's main queries and transactions, and returns their errors by method name.
func (s *suite) callEach(t *testing.T, a chain.Adapter) map[string]error {
	t.Helper()
	ctx, e, v := t.Context(), a.Endpoints()[0], s.Newcomers[0]
	id := s.identity(t, v)
	out := map[string]error{}
	_, out["Node"] = a.Node(ctx, e)
	_, out["Set"] = a.Set(ctx, e, 1)
	_, out["Commits"] = a.Commits(ctx, e, 1, 1)
	_, out["Record"] = a.Record(ctx, id)
	out["Preflight"] = a.Preflight(ctx, s.stakeRequest(s.Newcomers[1]))
	_, out["Stake"] = a.Stake(ctx, s.stakeRequest(s.Newcomers[1]))
	_, out["Unstake"] = a.Unstake(ctx, s.unstakeRequest(v))
	return out
}

func (s *suite) wrongChain(t *testing.T) {
	a, err := s.New(s.ChainID+"-other", s.Endpoints)
	require.NoError(t, err)
	for what, err := range s.callEach(t, a) {
		t.Log(what, err)
		s.requireFault(t, err, fault.Config)
		require.ErrorContains(t, err, s.ChainID, what)
	}
}

func (s *suite) invalidResponses(t *testing.T) {
	for name, body := range map[string]string{
		"a page": "<html>login</html>", "nothing": "",
		"a truncated response": `{"jsonrpc":"2.0","id":1,"result":{"no`, "null": "null",
		"a number":        "17",
		"an empty object": "{}",
	} {
		proxy := s.startProxy(t)
		proxy.answer(body)
		for what, err := range s.callEach(t, proxy.adapter) {
			require.Error(t, err, "%s for %s", name, what)
			s.requireFault(t, err, fault.Chain, fault.Transient)
			require.ErrorContains(t, err, proxy.host(), what)
		}
		require.Empty(t, proxy.broadcasts(), "nothing is sent after an invalid response")
	}
}

func (s *suite) unresponsiveNode(t *testing.T) {
	proxy := s.startProxy(t)
	proxy.hang()
	_, err := proxy.adapter.Record(t.Context(), s.identity(t, s.Newcomers[0]))
	s.requireFault(t, err, fault.Transient)

	ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errLock)
	defer cancel()
	_, err = proxy.adapter.Stake(ctx, s.stakeRequest(s.Newcomers[1]))
	require.ErrorIs(t, err, errLock, "the error reports the cause of the cancellation")
	s.requireFault(t, err, fault.LockLost)
}

func (s *suite) nodeDown(t *testing.T) {
	a, err := s.New(s.ChainID, append([]chain.Endpoint{"http://127.0.0.1:1"}, s.Endpoints...))
	require.NoError(t, err)
	r, err := a.Record(t.Context(), s.identity(t, s.Newcomers[0]))
	require.NoError(t, err)
	require.Equal(t, chain.Bonded, r.Status)
}

func (s *suite) jailed(t *testing.T) {
	v := s.Newcomers[0]
	s.Jail(t, v)
	require.Equal(t, chain.Jailed, s.record(t, v).Status)
	var r chain.Receipt
	s.eventually(t, "end of the jail period", func() (err error) {
		r, err = s.adapter.Unjail(t.Context(), s.unstakeRequest(v))
		return err
	})
	s.requireSent(t, r)
	require.Equal(t, chain.Bonded, s.record(t, v).Status)
}
