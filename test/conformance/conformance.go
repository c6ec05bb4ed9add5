// Package conformance is the test suite that every chain adapter must pass. It normally runs on a real network. A fake
// network is allowed if Network.Name, which appears in the results, says that it is a fake.
//
// It checks the guarantees of package chain. A stake or an unstake returns when its transaction is in a block, is sent
// once even if the response is lost, and changes the set. Queries use explicit heights. Errors have the right code and
// contain no keys. A case that does not apply to a chain is reported with the reason, never omitted.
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

// ResultsFileEnv is the environment variable that names a file for the results. The file gets a line for every case,
// with the adapter, the case and the result, separated by tabs.
const ResultsFileEnv = "ROLLCALL_CONFORMANCE"

const (
	waitTimeout  = 2 * time.Minute
	pollInterval = 100 * time.Millisecond
)

// Network is a running network, for one adapter.
type Network struct {
	// Name is the adapter's name in the file of ResultsFileEnv.
	Name    string
	ChainID string
	// Endpoints of at least two nodes that are in sync.
	Endpoints []chain.Endpoint
	// New creates the adapter under test.
	New func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error)
	// UnstakedValidators are two validators that are not staked yet. They have keys, and funds if the chain has
	// accounts. Their nodes run and are in sync.
	UnstakedValidators [2]keys.Validator
	StakeAmount        string
	// IsBroadcast reports whether an HTTP request's body broadcasts a transaction.
	IsBroadcast func(body []byte) bool
	// StatusAfterUnstake is the status that the chain reports after an unstake has taken effect.
	StatusAfterUnstake chain.Status
	// Jail gets a validator jailed. If that is impossible on this chain, leave Jail nil and set NoJailReason to the
	// reason.
	Jail         func(t *testing.T, v keys.Validator)
	NoJailReason string
}

// suite holds the state of one call of Run.
type suite struct {
	Network
	adapter chain.Adapter
	mu      sync.Mutex
	errors  []error // every error so far; the last case checks that none quotes a key
}

// Run runs every case in order. Each case starts from the state that the previous case has left.
func Run(t *testing.T, network Network) {
	adapter, err := network.New(network.ChainID, network.Endpoints)
	require.NoError(t, err)
	s := &suite{Network: network, adapter: adapter}
	first, second := network.UnstakedValidators[0], network.UnstakedValidators[1]

	s.run(t, "options that match the chain pass the check", func(t *testing.T) {
		require.NoError(t, s.adapter.Check(t.Context(), []chain.Identity{s.identity(t, first), s.identity(t, second)}))
	})
	s.run(t, "a validator without stake is Unstaked", func(t *testing.T) { require.Equal(t, chain.Unstaked, s.record(t, first).Status) })
	s.run(t, "preflight accepts a valid stake", func(t *testing.T) {
		require.NoError(t, s.adapter.Preflight(t.Context(), s.stakeRequest(first)))
	})
	s.run(t, "a lost lock stops a stake before it is sent", s.testLostLock)
	s.run(t, "a stake is included, joins at the reported height, and signs", func(t *testing.T) { s.testStakeJoinsSet(t, first) })
	s.run(t, "a repeated stake sends nothing", func(t *testing.T) {
		result := s.mustStake(t, s.adapter.Stake, s.stakeRequest(first))
		require.False(t, result.Sent)
		require.NotEmpty(t, result.Detail)
	})
	s.run(t, "a staked validator is Bonded, with the power of its stake", func(t *testing.T) {
		result := s.record(t, first)
		want, err := s.adapter.Power(s.StakeAmount)
		require.NoError(t, err)
		require.Equal(t, chain.Bonded, result.Status)
		require.Equal(t, want, result.Power)
		require.False(t, result.Foreign)
	})
	s.run(t, "a stake whose response is lost is sent once", s.testLostResponse)
	s.run(t, "an unstake is included and leaves at the reported height", func(t *testing.T) { s.testUnstakeLeavesSet(t, second) })
	s.run(t, "an unstaked validator has the chain's leaving status", func(t *testing.T) {
		require.Equal(t, s.StatusAfterUnstake, s.record(t, second).Status)
	})
	s.run(t, "a repeated unstake sends nothing", func(t *testing.T) {
		require.False(t, s.mustUnstake(t, s.adapter.Unstake, s.unstakeRequest(second)).Sent)
	})
	s.run(t, "an unstaked validator can be staked again", func(t *testing.T) { s.testStakeJoinsSet(t, second) })
	s.run(t, "two concurrent unstakes of one validator send one transaction", s.testConcurrentUnstakes)
	s.run(t, "every query and transaction refuses a node of another chain", s.testWrongChain)
	s.run(t, "an invalid response is an error that names the node", s.testInvalidResponses)
	s.run(t, "a request to an unresponsive node times out", s.testUnresponsiveNode)
	s.run(t, "another node is queried when a node is down", s.testNodeDown)
	if network.NoJailReason != "" {
		s.notApplicable(t, "a jailed validator is Jailed, and unjail releases it", network.NoJailReason)
	} else {
		s.run(t, "a jailed validator is Jailed, and unjail releases it", s.testJailAndUnjail)
	}
	s.run(t, "no error quotes a key", func(t *testing.T) {
		require.NotEmpty(t, s.errors)
		for _, err := range s.errors {
			for _, validator := range network.UnstakedValidators {
				if len(validator.Operator) > 0 {
					require.NotContains(t, err.Error(), string(validator.Operator))
				}
			}
		}
	})
}

func (s *suite) run(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	result := "FAILED"
	if t.Run(name, test) {
		result = "passed"
	}
	s.writeResult(t, name, result)
}

// notApplicable records a case that does not apply to the chain.
func (s *suite) notApplicable(t *testing.T, name, reason string) {
	t.Helper()
	t.Logf("%s: not applicable to this chain: %s", name, reason)
	s.writeResult(t, name, "n/a: "+reason)
}

func (s *suite) writeResult(t *testing.T, name, result string) {
	t.Helper()
	path := os.Getenv(ResultsFileEnv)
	if path == "" {
		return
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	_, err = fmt.Fprintf(file, "%s\t%s\t%s\n", s.Name, name, result)
	require.NoError(t, errors.Join(err, file.Close()))
}

func (s *suite) stakeRequest(validator keys.Validator) chain.StakeRequest {
	return chain.StakeRequest{
		Keys: validator, Moniker: fmt.Sprintf("validator-%d", validator.Ordinal), Amount: s.StakeAmount,
		// Token stands for the fencing token of Rollcall's lock. It is not a coin.
		Origin: chain.Origin{Token: 7, Run: "conformance"},
	}
}

func (s *suite) unstakeRequest(validator keys.Validator) chain.OperatorRequest {
	return chain.OperatorRequest{Keys: validator, Origin: chain.Origin{Token: 7, Run: "conformance"}}
}

func (s *suite) identity(t *testing.T, validator keys.Validator) chain.Identity {
	t.Helper()
	id, err := s.adapter.Identity(validator)
	require.NoError(t, err)
	require.NotEmpty(t, id.Operator)
	require.Equal(t, keys.Address(validator.Consensus), id.Address)
	return id
}

func (s *suite) record(t *testing.T, validator keys.Validator) chain.StakingRecord {
	t.Helper()
	stakingRecord, err := s.adapter.Record(t.Context(), s.identity(t, validator))
	require.NoError(t, err)
	require.Positive(t, stakingRecord.Height)
	return stakingRecord
}

func (s *suite) mustStake(
	t *testing.T, stake func(context.Context, chain.StakeRequest) (chain.Receipt, error), request chain.StakeRequest,
) chain.Receipt {
	t.Helper()
	receipt, err := stake(t.Context(), request)
	require.NoError(t, err)
	return receipt
}

func (s *suite) mustUnstake(
	t *testing.T, unstake func(context.Context, chain.OperatorRequest) (chain.Receipt, error), request chain.OperatorRequest,
) chain.Receipt {
	t.Helper()
	receipt, err := unstake(t.Context(), request)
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

func (s *suite) eventually(t *testing.T, description string, attempt func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for {
		err := attempt()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			require.NoError(t, err, "no %s within %s", description, waitTimeout)
		case <-time.After(pollInterval):
		}
	}
}

func (s *suite) testStakeJoinsSet(t *testing.T, validator keys.Validator) {
	id := s.identity(t, validator)
	receipt := s.mustStake(t, s.adapter.Stake, s.stakeRequest(validator))
	s.requireSent(t, receipt)
	_, inSetBefore := s.setAt(t, receipt.Effective-1).Find(id.Address)
	require.False(t, inSetBefore, "in the set before height %d", receipt.Effective)
	joined, inSet := s.setAt(t, receipt.Effective).Find(id.Address)
	require.True(t, inSet, "in the set at height %d", receipt.Effective)
	require.Positive(t, joined.Power)
	height := receipt.Effective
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
	commits, err := s.adapter.Commits(t.Context(), s.Endpoints[0], receipt.Effective-1, height)
	require.NoError(t, err)
	for _, c := range commits {
		_, member := c.Votes[id.Address]
		require.Equal(t, c.Height >= receipt.Effective, member, "a commit has the votes of the set of its own height, %d", c.Height)
	}
}

func (s *suite) requireSent(t *testing.T, receipt chain.Receipt) {
	t.Helper()
	require.True(t, receipt.Sent)
	require.NotEmpty(t, receipt.Hash)
	require.Equal(t, strings.ToUpper(receipt.Hash), receipt.Hash)
	require.Positive(t, receipt.Height)
	require.Greater(t, receipt.Effective, receipt.Height)
}

func (s *suite) testUnstakeLeavesSet(t *testing.T, validator keys.Validator) {
	id := s.identity(t, validator)
	receipt := s.mustUnstake(t, s.adapter.Unstake, s.unstakeRequest(validator))
	s.requireSent(t, receipt)
	_, inSetBefore := s.setAt(t, receipt.Effective-1).Find(id.Address)
	require.True(t, inSetBefore, "in the set before height %d", receipt.Effective)
	_, inSetAfter := s.setAt(t, receipt.Effective).Find(id.Address)
	require.False(t, inSetAfter, "in the set at height %d", receipt.Effective)
}

var errLockLost = fault.New(fault.LockLost, "another run holds the lock")

func (s *suite) testLostLock(t *testing.T) {
	proxy := s.startProxy(t)
	request := s.stakeRequest(s.UnstakedValidators[0])
	var recorded chain.InFlightTx
	request.Origin.RecordTx = func(_ context.Context, tx chain.InFlightTx) error {
		recorded = tx
		return nil
	}
	request.Origin.CheckLock = func(context.Context) error { return errLockLost }
	_, err := proxy.adapter.Stake(t.Context(), request)
	require.ErrorIs(t, err, errLockLost)
	outcome, outcomeErr := s.adapter.Outcome(t.Context(), recorded)
	require.NoError(t, outcomeErr)
	require.Positive(t, outcome.Height)
	if !recorded.Expires || outcome.Height < recorded.Until {
		require.Equal(t, chain.TxPending, outcome.State, "another process cannot know that it was not sent")
	}
	s.requireFault(t, err, fault.LockLost)
	require.Empty(t, proxy.broadcasts())
	require.Equal(t, chain.Unstaked, s.record(t, s.UnstakedValidators[0]).Status)
}

func (s *suite) testLostResponse(t *testing.T) {
	proxy := s.startProxy(t)
	proxy.dropResponses(1)
	var announced []string
	request := s.stakeRequest(s.UnstakedValidators[1])
	request.Origin.OnSending = func(hash string) { announced = append(announced, hash) }
	var recorded chain.InFlightTx
	request.Origin.RecordTx = func(_ context.Context, tx chain.InFlightTx) error {
		recorded = tx
		return nil
	}
	receipt := s.mustStake(t, proxy.adapter.Stake, request)
	s.requireSent(t, receipt)
	require.Equal(t, receipt.Hash, recorded.Hash)
	s.eventually(t, "another adapter to learn the outcome", func() error {
		outcome, err := s.adapter.Outcome(t.Context(), recorded)
		if err == nil && outcome.State != chain.TxIncluded && outcome.State != chain.TxSequenceUsed {
			err = fmt.Errorf("the transaction is %s at height %d", outcome.State, outcome.Height)
		}
		return err
	})
	require.Contains(t, announced, receipt.Hash, "the hash is reported before the transaction is sent")
	require.Len(t, proxy.broadcasts(), 1, "different transactions")
	id := s.identity(t, s.UnstakedValidators[1])
	_, inSet := s.setAt(t, receipt.Effective).Find(id.Address)
	require.True(t, inSet)
}

func (s *suite) testConcurrentUnstakes(t *testing.T) {
	validator := s.UnstakedValidators[1]
	hashes := map[string]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			receipt, err := s.adapter.Unstake(t.Context(), s.unstakeRequest(validator))
			if err != nil {
				t.Errorf("unstake: %v", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if receipt.Sent {
				hashes[receipt.Hash] = true
			}
		})
	}
	wg.Wait()
	require.Len(t, hashes, 1)
}

// callEach calls the adapter's main queries and transactions, and returns their errors by method name.
func (s *suite) callEach(t *testing.T, adapter chain.Adapter) map[string]error {
	t.Helper()
	ctx, endpoint, validator := t.Context(), adapter.Endpoints()[0], s.UnstakedValidators[0]
	id := s.identity(t, validator)
	errs := map[string]error{}
	_, errs["Node"] = adapter.Node(ctx, endpoint)
	_, errs["Set"] = adapter.Set(ctx, endpoint, 1)
	_, errs["Commits"] = adapter.Commits(ctx, endpoint, 1, 1)
	_, errs["Record"] = adapter.Record(ctx, id)
	errs["Preflight"] = adapter.Preflight(ctx, s.stakeRequest(s.UnstakedValidators[1]))
	_, errs["Stake"] = adapter.Stake(ctx, s.stakeRequest(s.UnstakedValidators[1]))
	_, errs["Unstake"] = adapter.Unstake(ctx, s.unstakeRequest(validator))
	return errs
}

func (s *suite) testWrongChain(t *testing.T) {
	adapter, err := s.New(s.ChainID+"-other", s.Endpoints)
	require.NoError(t, err)
	for method, err := range s.callEach(t, adapter) {
		t.Log(method, err)
		s.requireFault(t, err, fault.Config)
		require.ErrorContains(t, err, s.ChainID, method)
	}
}

func (s *suite) testInvalidResponses(t *testing.T) {
	for name, body := range map[string]string{
		"a page": "<html>login</html>", "nothing": "",
		"a truncated response": `{"jsonrpc":"2.0","id":1,"result":{"no`, "null": "null",
		"a number":        "17",
		"an empty object": "{}",
	} {
		proxy := s.startProxy(t)
		proxy.respondWith(body)
		for method, err := range s.callEach(t, proxy.adapter) {
			require.Error(t, err, "%s for %s", name, method)
			s.requireFault(t, err, fault.Chain, fault.Transient)
			require.ErrorContains(t, err, proxy.host(), method)
		}
		require.Empty(t, proxy.broadcasts(), "nothing is sent after an invalid response")
	}
}

func (s *suite) testUnresponsiveNode(t *testing.T) {
	proxy := s.startProxy(t)
	proxy.hang()
	_, err := proxy.adapter.Record(t.Context(), s.identity(t, s.UnstakedValidators[0]))
	s.requireFault(t, err, fault.Transient)

	ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errLockLost)
	defer cancel()
	_, err = proxy.adapter.Stake(ctx, s.stakeRequest(s.UnstakedValidators[1]))
	require.ErrorIs(t, err, errLockLost, "the error reports the cause of the cancellation")
	s.requireFault(t, err, fault.LockLost)
}

func (s *suite) testNodeDown(t *testing.T) {
	adapter, err := s.New(s.ChainID, append([]chain.Endpoint{"http://127.0.0.1:1"}, s.Endpoints...))
	require.NoError(t, err)
	stakingRecord, err := adapter.Record(t.Context(), s.identity(t, s.UnstakedValidators[0]))
	require.NoError(t, err)
	require.Equal(t, chain.Bonded, stakingRecord.Status)
}

func (s *suite) testJailAndUnjail(t *testing.T) {
	validator := s.UnstakedValidators[0]
	s.Jail(t, validator)
	require.Equal(t, chain.Jailed, s.record(t, validator).Status)
	var receipt chain.Receipt
	s.eventually(t, "end of the jail period", func() (err error) {
		receipt, err = s.adapter.Unjail(t.Context(), s.unstakeRequest(validator))
		return err
	})
	s.requireSent(t, receipt)
	require.Equal(t, chain.Bonded, s.record(t, validator).Status)
}
