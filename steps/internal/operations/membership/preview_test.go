package membership

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// fakeStaking is a chain that refuses the transactions of some validators.
type fakeStaking struct {
	chain.Adapter
	refusals map[int]error
}

func (fakeStaking) Power(string) (int64, error) { return steptest.VotingPower / 10, nil }

func (f fakeStaking) Preflight(_ context.Context, r chain.StakeRequest) error {
	return f.refusals[r.Keys.Ordinal]
}

// fakePreviewer also previews transactions, and notes them by ordinal.
type fakePreviewer struct {
	fakeStaking
	mu   sync.Mutex
	seen map[int]chain.PlannedTx
}

func (f *fakePreviewer) Preview(_ context.Context, tx chain.PlannedTx) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen[tx.Keys.Ordinal] = tx
	return f.refusals[tx.Keys.Ordinal]
}

// scaling returns the session of a run that leaves the first count validators.
func scaling(t *testing.T, f *steptest.Fake, op operation.Name, count int, refusals map[int]error) (*step.Session, *fakePreviewer) {
	t.Helper()
	f.Network.Spec.Safety.FaultBudget = new(int32(0))
	s := f.Session(t)
	previewer := &fakePreviewer{fakeStaking: fakeStaking{s.Adapter, refusals}, seen: map[int]chain.PlannedTx{}}
	s.Common.Operation, s.DesiredValidators, s.Adapter = op, s.DesiredValidators[:count], previewer
	return s, previewer
}

func withoutStake(f *steptest.Fake, ordinals ...int) {
	for _, o := range ordinals {
		v := f.Validators[o]
		v.Status, v.ExpectsPod, v.Pod = chain.Unstaked, false, nil
		e := &f.Network.Status.Roster[o]
		e.State, e.Power, e.JoinedHeight, e.Signing = "Unstaked", 0, 0, false
	}
}

func planOf(t *testing.T, s *step.Session) (printed string, err error) {
	t.Helper()
	var out strings.Builder
	s.Out = &out
	_, err = Plan(t.Context(), s, planning.Options{Timeouts: steptest.DefaultTimeouts}, false)
	return out.String(), err
}

func TestAPlanHasTheExitCodeOfItsTransactions(t *testing.T) {
	t.Parallel()
	poor := fault.New(fault.Chain, "insufficient funds")
	entries := fault.New(fault.Chain, "7 unbonding entries")
	for name, c := range map[string]struct {
		op      operation.Name
		refusal error
		code    fault.Code
	}{
		"a full set":                      {operation.ScaleUp, fault.New(fault.Refused, "the set is full"), fault.Refused},
		"missing funds":                   {operation.ScaleUp, poor, fault.Chain},
		"funds that return tomorrow":      {operation.ScaleUp, &chain.TemporaryError{Err: poor, Remaining: 24 * time.Hour}, fault.Chain},
		"funds that return during a sync": {operation.ScaleUp, &chain.TemporaryError{Err: poor, Remaining: 5 * time.Minute}, fault.OK},
		"a stake that waits for an epoch": {operation.ScaleUp, fault.New(fault.TimedOut, "accepted, but not applied"), fault.OK},
		"no response":                     {operation.ScaleUp, fault.New(fault.Transient, "no node responds"), fault.OK},
		"max_entries for five minutes":    {operation.ScaleDown, &chain.TemporaryError{Err: entries, Remaining: 5 * time.Minute}, fault.Chain},
		"max_entries for one more block":  {operation.ScaleDown, &chain.TemporaryError{Err: entries, Remaining: time.Second}, fault.OK},
	} {
		for _, mode := range []string{"run", "dry run"} {
			steptest.Run(t, name+" in a "+mode, func(t *testing.T, f *steptest.Fake) {
				count := 4
				if c.op == operation.ScaleUp {
					count = 5
					withoutStake(f, 4)
				}
				s, _ := scaling(t, f, c.op, count, map[int]error{4: c.refusal})
				if mode == "dry run" {
					s.LockHold, s.Common.DryRun = nil, true
				}
				printed, err := planOf(t, s)
				require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
				if c.code == fault.OK {
					require.Regexp(t, "Warning: .*validator-4.*"+c.refusal.Error(), printed)
					return
				}
				require.ErrorContains(t, err, "validator-4: "+c.refusal.Error())
				stored, err := s.Store.Get(t.Context())
				require.NoError(t, err)
				require.Zero(t, stored.Status.Wanted, "a refused plan is not accepted")
			})
		}
	}
}

func TestAPlanUsesThePreflightOfAnAdapterWithoutAPreview(t *testing.T) {
	t.Parallel()
	for code, want := range map[fault.Code]fault.Code{fault.Chain: fault.Chain, fault.Config: fault.OK} {
		steptest.Run(t, code.String(), func(t *testing.T, f *steptest.Fake) {
			withoutStake(f, 4)
			s, previewer := scaling(t, f, operation.ScaleUp, 5, map[int]error{4: fault.New(code, "the tool has failed")})
			s.Adapter = previewer.fakeStaking
			_, err := planOf(t, s)
			require.Equal(t, want, fault.CodeOf(err), "%v", err)
		})
	}
}

func TestEachTransactionIsPreviewedAfterTheEarlierStakes(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "two stakes and an unstake", func(t *testing.T, f *steptest.Fake) {
		withoutStake(f, 2, 3)
		s, previewer := scaling(t, f, operation.Replace, 4, nil)
		_, err := planOf(t, s)
		require.NoError(t, err)
		require.Len(t, previewer.seen, 3)
		require.Empty(t, previewer.seen[2].EarlierJoins)
		require.Len(t, previewer.seen[3].EarlierJoins, 1)
		require.Len(t, previewer.seen[4].EarlierJoins, 2)
		require.Equal(t, chain.TxUnstake, previewer.seen[4].Kind)
		require.ErrorContains(t, previewer.seen[2].Displace([]string{steptest.Address(4)}), "validator-4", "a replacement frees its place last")
	})
}

func TestARefusedTransactionDelaysNoRepair(t *testing.T) {
	t.Parallel()
	refusal := fault.New(fault.Chain, "insufficient funds")
	jailed := func(f *steptest.Fake) {
		withoutStake(f, 4)
		f.Network.Spec.Safety.Unjail, f.Validators[3].Status = true, chain.Jailed
	}
	for name, c := range map[string]struct {
		op      operation.Name
		count   int
		change  func(*steptest.Fake)
		refused roster.Ordinals
		repairs bool
	}{
		"a member without a pod": {operation.ScaleUp, 5, func(f *steptest.Fake) {
			withoutStake(f, 4)
			f.Validators[3].ExpectsPod, f.Validators[3].Pod, f.Validators[3].Signs = false, nil, steptest.NeverSigns
			f.ExternalPower = 10 * steptest.VotingPower
		}, roster.Ordinals{4}, true},
		"a jailed member":              {operation.ScaleUp, 5, jailed, roster.Ordinals{4}, true},
		"an unjailing that is refused": {operation.ScaleUp, 5, jailed, roster.Ordinals{3, 4}, false},
		"a silent validator that leaves": {operation.ScaleDown, 3, func(f *steptest.Fake) {
			f.Validators[3].Signs = steptest.NeverSigns
		}, roster.Ordinals{4}, true},
		"another new validator": {operation.ScaleUp, 5, func(f *steptest.Fake) { withoutStake(f, 3, 4) }, roster.Ordinals{4}, false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.change(f)
			refusals := map[int]error{}
			for _, o := range c.refused {
				refusals[o] = refusal
			}
			s, _ := scaling(t, f, c.op, c.count, refusals)
			dry := *s
			dry.LockHold = nil
			_, err := planOf(t, &dry)
			require.ErrorIs(t, err, refusal, "a dry run has the exit code with which the run will end")

			printed, err := planOf(t, s)
			if !c.repairs {
				require.ErrorIs(t, err, refusal)
				return
			}
			require.NoError(t, err)
			require.Regexp(t, "Warning: .*insufficient funds", printed)
		})
	}
}

func TestARefusedScaleUpStartsTheMissingPodsOfMembers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dryRun, signsElsewhere bool
		pods                   roster.Ordinals
	}{
		"a run":                      {pods: roster.Ordinals{0, 1, 2, 3}},
		"a dry run":                  {dryRun: true},
		"a key that signs elsewhere": {signsElsewhere: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			withoutStake(f, 4)
			f.ExternalPower, f.Validators[2].Status = 10*steptest.VotingPower, chain.Jailed
			f.Validators[3].ExpectsPod, f.Validators[3].Pod = false, nil
			if !c.signsElsewhere {
				f.Validators[3].Signs = steptest.NeverSigns
			}
			s, _ := scaling(t, f, operation.ScaleUp, 5, nil)
			recorder := &steptest.ScaleRecorder{Workloads: s.Workload}
			s.Workload = recorder
			if c.dryRun {
				s.LockHold = nil
			}
			_, err := planOf(t, s)
			require.ErrorContains(t, err, "validator-2 is jailed")
			require.Equal(t, c.pods, recorder.Pods)
		})
	}
}
