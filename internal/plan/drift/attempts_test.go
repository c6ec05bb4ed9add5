package drift_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// reconciles lets reconcile start its repair, which ends with a code after some time.
func (s *scene) reconciles(t *testing.T, code fault.Code, took time.Duration) *scene {
	t.Helper()
	r := drift.Find(s.n, s.c, s.o)
	require.NotNil(t, r.Repair)
	network.BeginAttempt(s.n, r.Work)
	op := v1alpha1.Operation{Type: r.Repair.Operation, Validators: int32(r.Repair.DesiredCount), Token: s.n.Status.LastOperation.Token + 1}
	network.BeginOperationWithoutRetry(s.n, op, s.o.Now)
	s.o.Now = s.o.Now.Add(took)
	if code == fault.OK {
		network.CompleteOperation(s.n, "", "save-state", "done", s.o.Now)
		network.CountSuccess(s.n, s.o.Now)
		return s
	}
	network.FailOperation(s.n, "", "stake", code.String(), remedy.New("no funds; run: %s", remedy.Scale(5)), s.o.Now)
	network.CountFailure(s.n, code, s.o.Now)
	return s
}

// failedTwice records two failed runs as a CRD without status.attempts keeps them, the last one a minute ago.
func (s *scene) failedTwice(op string, code fault.Code) *scene {
	s.ended(op, 5, v1alpha1.OperationFailed).ended(op, 5, v1alpha1.OperationFailed)
	s.o.Now, s.n.Status.LastOperation.FinishedAt = s.c.BlockTime, new(metav1.NewTime(s.c.BlockTime.Add(-time.Minute)))
	s.n.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: code.String()}}
	return s
}

func unstaked() *scene {
	s := settled(5).out(4, chain.Unstaked)
	s.o.Now = s.c.BlockTime
	return s
}

func (s *scene) withPod(o int, pod *corev1.Pod) {
	unit := s.c.NodeStates.ByOrdinal[o]
	unit.Pod = pod
	s.c.NodeStates.ByOrdinal[o] = unit
}

func TestTwoRunsWithEqualInputsStallARepair(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		code     fault.Code
		took     time.Duration
		deferred bool
		message  string
	}{
		"timeouts":               {fault.TimedOut, time.Second, true, "no funds; run: kubectl rollcall scale 5"},
		"refusals after a wait":  {fault.Refused, time.Minute, true, "no funds"},
		"immediate refusals":     {fault.Refused, time.Second, false, "no funds"},
		"transient failures":     {fault.Transient, time.Minute, false, "no funds"},
		"successes without help": {fault.OK, time.Minute, true, "has run repeatedly, and is still needed"},
	} {
		s := unstaked().reconciles(t, c.code, c.took)
		require.Empty(t, drift.Find(s.n, s.c, s.o).StallAdvice.String(), name)
		s.reconciles(t, c.code, c.took)
		r := drift.Find(s.n, s.c, s.o)
		require.Equal(t, c.deferred, r.Repair == nil, name)
		require.Contains(t, r.StallAdvice.String(), c.message, name)
		require.NotEmpty(t, r.StallAdvice.Commands(), name)
		network.PruneAttempts(s.n, r.NeededOperations, r.StallAdvice)
		require.True(t, meta.IsStatusConditionTrue(s.n.Status.Conditions, v1alpha1.ConditionStalled), name)
	}
}

func TestWhatEndsTheDeferralOfARepair(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*scene){
		"the time":            func(s *scene) { s.o.Now = s.o.Now.Add(10 * time.Minute) },
		"a pod that is ready": func(s *scene) { s.withPod(4, s.c.Get(4).Pod) },
		"an edit of the spec": func(s *scene) { s.n.Spec.Stake.Amount = "1stake" },
		"another key":         func(s *scene) { s.c.Get(4).Identity.Address = "OTHER" },
		"a command": func(s *scene) {
			network.ResetAttempts(s.n)
			s.ended(operation.Roll, 5, v1alpha1.OperationSucceeded)
		},
	} {
		s := unstaked().reconciles(t, fault.TimedOut, time.Minute).reconciles(t, fault.TimedOut, time.Minute)
		s.c.Height++
		s.n.Spec.Token++
		require.Contains(t, drift.Find(s.n, s.c, s.o).BlockedReason.String(), "deferred for up to 10 minutes", name)
		change(s)
		require.NotNil(t, drift.Find(s.n, s.c, s.o).Repair, name)
	}
}

func TestAlternatingInputsDoNotResetTheCount(t *testing.T) {
	t.Parallel()
	s := unstaked()
	for range 2 {
		s.withPod(4, s.c.Get(4).Pod)
		s.reconciles(t, fault.TimedOut, time.Minute).withPod(4, nil)
		s.reconciles(t, fault.TimedOut, time.Minute)
	}
	require.Nil(t, drift.Find(s.n, s.c, s.o).Repair)
}

func TestOnlyTheWatcherBacksOff(t *testing.T) {
	t.Parallel()
	s := unstaked()
	s.o.IsContinuous = true
	for _, seconds := range []int{2, 4, 8, 16, 32, 64, 128, 256, 300, 300} {
		s.reconciles(t, fault.Refused, time.Second)
		require.Equal(t, time.Duration(seconds)*time.Second, drift.Find(s.n, s.c, s.o).Backoff)
	}
	s.o.IsContinuous = false
	require.Zero(t, drift.Find(s.n, s.c, s.o).Backoff)
}

func TestAValidatorThatMissesBlocksIsAlwaysRetried(t *testing.T) {
	t.Parallel()
	for _, signs := range []bool{true, false} {
		s := settled(5)
		s.o.Now, s.o.IsContinuous = s.c.BlockTime, true
		network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, JailHeight: 150})
		for _, commit := range s.c.Commits {
			if !signs {
				delete(commit.Votes, address(2))
			}
		}
		r := drift.Find(s.reconciles(t, fault.TimedOut, time.Minute).reconciles(t, fault.TimedOut, time.Minute).n, s.c, s.o)
		require.Equal(t, signs, r.Repair == nil)
		require.LessOrEqual(t, r.Backoff, 10*time.Second)
		require.NotEmpty(t, r.StallAdvice.String())
	}
}

func TestARefusalBeforeTheLockStallsUntilTheWorkIsGone(t *testing.T) {
	t.Parallel()
	s := unstaked()
	stalled := func() bool { return meta.IsStatusConditionTrue(s.n.Status.Conditions, v1alpha1.ConditionStalled) }
	fail := func() bool {
		return network.RecordFailureBeforeLock(s.n, "bob: upgrade", operation.Upgrade, fault.Refused, remedy.Text("another key"), s.o.Now)
	}
	s.n.Status.LockHolder = "ada: roll"
	require.False(t, fail(), "the run in progress reports its own result")
	s.n.Status.LockHolder = "bob: upgrade"
	require.True(t, fail(), "a run that has ended reports nothing")
	s.n.Status.LockHolder = ""
	require.True(t, fail())
	require.True(t, stalled())

	r := drift.Find(s.n, s.c, s.o)
	require.True(t, network.PruneAttempts(s.n, r.NeededOperations, r.StallAdvice))
	require.False(t, stalled())
	require.Empty(t, s.n.Status.Attempts)
}

func TestARollbackPausesOnceItsPodHasThePreviousRevision(t *testing.T) {
	t.Parallel()
	for revision, resumes := range map[string]bool{"failed": true, "previous": false} {
		s := settled(5)
		network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, FromRevision: "failed", ToRevision: "previous"})
		s.failedTwice(operation.Roll, fault.TimedOut)
		s.o.NodeStates = s.c.NodeStates
		s.o.NodeStates.ByOrdinal[2] = workload.NodeState{ExpectsPod: true, Pod: s.c.Get(2).Pod, PodRevision: revision}
		_, got := drift.FindWithoutChain(s.n, s.o)
		require.Equal(t, resumes, got, revision)
	}
}

func TestNoTransitionPausesThatMayEndAHalt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		transition v1alpha1.Transition
		op         string
		resumes    bool
	}{
		"a handover":             {v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}, operation.Handover, false},
		"a restart":              {v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}, operation.Roll, false},
		"a restart with a pause": {v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Pause: true}, operation.Roll, true},
		"a rollback":             {v1alpha1.Transition{Kind: v1alpha1.TransitionRollback}, operation.Roll, true},
		"a recovery":             {v1alpha1.Transition{Kind: v1alpha1.TransitionRecover}, operation.Recover, true},
	} {
		s := settled(5)
		network.SetTransition(s.n, 2, &c.transition)
		s.failedTwice(c.op, fault.TimedOut)
		_, resumes := drift.FindWithoutChain(s.n, s.o)
		require.Equal(t, c.resumes, resumes, name)
	}
}
