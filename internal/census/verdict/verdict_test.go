package verdict_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	fake "github.com/rollcall-dev/rollcall/test/verdicttest"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

// fourAnd is a scene of four signing validators and a fifth.
func fourAnd(fifth fake.Role) fake.Scenario {
	return fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Signing, fake.Signing, fifth}, StakesRecorded: true}
}

func judge(s fake.Scenario, o verdict.Options) verdict.Verdict {
	n, c := s.Build(noon)
	return verdict.Evaluate(n, c, int(n.Status.Wanted), o)
}

func TestTheVerdictCountsTheValidatorsThatShouldSign(t *testing.T) {
	t.Parallel()
	for role, want := range map[fake.Role]struct {
		state                     verdict.State
		signing, expected, faults int
		summary                   string
	}{
		fake.Signing:    {verdict.Healthy, 5, 5, 1, ""},
		fake.VotesLate:  {verdict.Healthy, 5, 5, 1, ""},
		fake.Unready:    {verdict.Degraded, 5, 5, 1, ""},
		fake.Stopped:    {verdict.Degraded, 4, 5, 0, "validator-4 is not signing"},
		fake.Jailed:     {verdict.Degraded, 4, 5, 1, "validator-4 is jailed"},
		fake.Tombstoned: {verdict.Degraded, 4, 5, 1, "validator-4 is tombstoned"},
		fake.Displaced:  {verdict.Degraded, 4, 5, 1, "validator-4 is outside the active set"},
		fake.Unstaked:   {verdict.Degraded, 4, 5, 1, "validator-4 is not staked"},
		fake.Retired:    {verdict.Healthy, 4, 4, 1, ""},
		fake.HandedOver: {verdict.Healthy, 4, 4, 1, ""},
	} {
		v := judge(fourAnd(role), verdict.Options{})
		require.Equal(t, want.state, v.State, role)
		require.Equal(t, []int{want.signing, want.expected, want.faults}, []int{v.Count(verdict.Signing), v.ExpectedSignerCount(), v.TolerableFailures}, role)
		require.Equal(t, want.summary, v.FailureSummary(), role)
	}
}

func TestOnlyALiveRunExcusesAValidatorOutsideTheSet(t *testing.T) {
	t.Parallel()
	standing := func(role fake.Role, o verdict.Options) verdict.SigningState {
		s := fourAnd(role)
		s.ScalingUp = true
		return judge(s, o).Get(4).SigningState
	}
	require.Equal(t, verdict.Joining, standing(fake.Unstaked, verdict.Options{}))
	require.Equal(t, verdict.MissingFromSet, standing(fake.Unstaked, verdict.Options{RunEnded: true}))
	require.Equal(t, verdict.MissingFromSet, standing(fake.Jailed, verdict.Options{}))
}

func TestADesiredValidatorThatDoesNotExistIsMissing(t *testing.T) {
	t.Parallel()
	n, c := fourAnd(fake.Signing).Build(noon)
	require.Equal(t, "validator-5 and validator-6 are not staked", verdict.Evaluate(n, c, 7, verdict.Options{}).FailureSummary())
}

func TestWithoutAcceptedMembersTheStakesShowWhoShouldSign(t *testing.T) {
	t.Parallel()
	n, c := fake.Scenario{Roles: []fake.Role{fake.Unstaked, fake.Signing, fake.Jailed, fake.Signing}}.Build(noon)
	n.Spec.Wanted, n.Status = 0, v1alpha1.ValidatorNetworkStatus{}
	require.Equal(t, "validator-2 is jailed", verdict.Evaluate(n, c, 3, verdict.Options{}).FailureSummary())
}

func TestAHaltBlamesOnlyValidatorsWithAFault(t *testing.T) {
	t.Parallel()
	v := judge(fake.Scenario{Roles: []fake.Role{fake.Signing, fake.Signing, fake.Stopped, fake.Stopped}, Halted: true}, verdict.Options{})
	require.Equal(t, verdict.Halted, v.State)
	require.Equal(t, "validator-2 and validator-3 are not signing", v.FailureSummary())
	require.Equal(t, 2, v.Count(verdict.AwaitingBlocks))
	require.Zero(t, v.Power.Live)
	require.EqualValues(t, 200, v.ReadyPower.Live)
}

func TestAnOldOrIncompleteObservationIsUnknown(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[diag.Reason]func(*census.Census) *census.Census{
		verdict.ReasonNoCensus: func(*census.Census) *census.Census { return nil },
		verdict.ReasonOutdated: func(c *census.Census) *census.Census {
			c.TakenAt = noon.Add(-verdict.MaxAge - time.Second)
			return c
		},
		verdict.ReasonNoCommits: func(c *census.Census) *census.Census {
			c.SetHistory(nil)
			return c
		},
		verdict.ReasonBlockOverdue: func(c *census.Census) *census.Census {
			c.BlockTime = noon.Add(-5 * time.Second)
			c.Validators[3].Pod, c.Validators[4].Pod = nil, nil
			return c
		},
	} {
		n, c := fourAnd(fake.Signing).Build(noon)
		v := verdict.Evaluate(n, spoil(c), 5, verdict.Options{Now: noon})
		require.Equal(t, verdict.Unknown, v.State, reason)
		require.Equal(t, reason, v.Reason)
		require.False(t, v.SignersKnown, reason)
		require.Zero(t, v.Count(verdict.Signing, verdict.NotSigning)+v.TolerableFailures, reason)
	}
}

func TestAnOverdueBlockWithoutAReadyQuorumIsAHalt(t *testing.T) {
	t.Parallel()
	n, c := fourAnd(fake.Signing).Build(noon)
	c.BlockTime = noon.Add(-15 * time.Second)
	c.Validators[3].Pod, c.Validators[4].Pod = nil, nil
	v := verdict.Evaluate(n, c, 5, verdict.Options{})
	require.Equal(t, verdict.Halted, v.State)
	require.Contains(t, v.Failure(), "the ready pods lack a quorum")
	require.Zero(t, v.Count(verdict.Signing)+v.TolerableFailures)

	require.Equal(t, verdict.Unknown, verdict.Evaluate(n, c, 5, verdict.Options{HasUnknownPods: true}).State, "the unknown pods may be ready")
}

func TestAJailedValidatorIsNotUnjailedBeforeItsPodIsReady(t *testing.T) {
	t.Parallel()
	n, c := fourAnd(fake.Jailed).Build(noon)
	require.Contains(t, verdict.Evaluate(n, c, 5, verdict.Options{}).Get(4).Finding.FullAdvice().String(), "rollcall unjail validator-4")
	c.Validators[4].Pod.Status.Conditions = nil
	advice := verdict.Evaluate(n, c, 5, verdict.Options{}).Get(4).Finding.FullAdvice().String()
	require.Contains(t, advice, "describe pod validator-4")
	require.NotContains(t, advice, "rollcall unjail")
}

func TestALateBlockAloneIsNoFailure(t *testing.T) {
	t.Parallel()
	n, c := fourAnd(fake.Signing).Build(noon)
	c.BlockTime = noon.Add(-15 * time.Second)
	require.Equal(t, verdict.Healthy, verdict.Evaluate(n, c, 5, verdict.Options{}).State)
}

func TestAnUnreadableClusterIsUnknownUnlessAValidatorFails(t *testing.T) {
	t.Parallel()
	for role, want := range map[fake.Role]verdict.State{fake.Signing: verdict.Unknown, fake.Stopped: verdict.Degraded} {
		n, c := fourAnd(role).Build(noon)
		c.Validators[4].Pod = nil
		c.NodeStates.ByOrdinal[4] = workload.NodeState{ExpectsPod: true, ClusterErr: errors.New("no route to host")}
		v := verdict.Evaluate(n, c, 5, verdict.Options{})
		require.Equal(t, want, v.State, role)
		require.True(t, v.SignersKnown, role)
	}
}
