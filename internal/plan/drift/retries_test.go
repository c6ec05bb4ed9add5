package drift_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// failedTwice records two failed runs of an operation, the last one a minute ago.
func (s *scene) failedTwice(op string, code fault.Code) *scene {
	s.ended(op, 5, v1alpha1.OperationFailed).ended(op, 5, v1alpha1.OperationFailed)
	s.o.Now, s.n.Status.LastOperation.FinishedAt = s.c.BlockTime, new(metav1.NewTime(s.c.BlockTime.Add(-time.Minute)))
	s.n.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: code.String()}}
	return s
}

func TestWhatEndsThePauseOfARepair(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*scene){
		"the time":            func(s *scene) { s.o.Now = s.o.Now.Add(9 * time.Minute) },
		"a pod that is ready": func(s *scene) { s.c.Get(4).Pod.Status.Conditions[0].LastTransitionTime = metav1.NewTime(s.o.Now) },
		"another operation":   func(s *scene) { s.ended(operation.Roll, 5, v1alpha1.OperationFailed) },
		"another failure":     func(s *scene) { s.failedTwice(operation.ScaleUp, fault.Refused) },
	} {
		s := settled(5).out(4, chain.Unstaked).failedTwice(operation.ScaleUp, fault.TimedOut)
		for _, v := range s.c.Validators {
			unit := s.c.Units.Each[v.Ordinal]
			unit.Pod = v.Pod
			s.c.Units.Each[v.Ordinal] = unit
		}
		r := drift.Find(s.n, s.c, s.o)
		require.Nil(t, r.Repair, name)
		require.Contains(t, r.Blocked.String(), "deferred for up to 10 minutes", name)
		change(s)
		require.NotNil(t, drift.Find(s.n, s.c, s.o).Repair, name)
	}
}

func TestARollbackPausesOnceItsPodHasThePreviousRevision(t *testing.T) {
	t.Parallel()
	for revision, resumes := range map[string]bool{"failed": true, "previous": false} {
		s := settled(5)
		network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, FromRevision: "failed", ToRevision: "previous"})
		s.failedTwice(operation.Roll, fault.TimedOut)
		s.o.Units = s.c.Units
		s.o.Units.Each[2] = workload.Unit{Asked: true, Pod: s.c.Get(2).Pod, Revision: revision}
		_, got := drift.Resume(s.n, s.o)
		require.Equal(t, resumes, got, revision)
	}
}

func TestTheMeasuredTimeOfATimeoutDoesNotDefeatThePause(t *testing.T) {
	t.Parallel()
	for awaited, pauses := range map[string]bool{"signatures": true, "a pod": false} {
		s := settled(5)
		network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Pod: string(s.c.Get(2).Pod.UID)})
		s.failedTwice(operation.Roll, fault.TimedOut)
		last, earlier := s.n.Status.LastOperation, &s.n.Status.History[0]
		last.Message, last.Failure = "timed out after 1m1s", &v1alpha1.Failure{Token: last.Token, Awaited: "signatures"}
		earlier.Message, earlier.Failure = "timed out after 1m2s", &v1alpha1.Failure{Token: earlier.Token, Awaited: awaited}
		require.Equal(t, pauses, drift.Find(s.n, s.c, s.o).Repair == nil, awaited)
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
		_, resumes := drift.Resume(s.n, s.o)
		require.Equal(t, c.resumes, resumes, name)
	}
}
