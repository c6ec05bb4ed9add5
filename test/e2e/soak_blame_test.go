//go:build e2e

package e2e

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// blame decides which outages are not Rollcall's. It is the coarser counterpart of test/sim/blame.go:
// a real cluster does not show who stopped a process, or when Rollcall could know of it.
type blame struct {
	// faulted are the validators that a fault has hit, or whose pod the user has scaled away.
	faulted [soakCandidates]bool
	// downSince has the height of the last fault for each validator that has not recovered from it.
	downSince map[int]int64
	// movedOut are the validators that are handed over to another network, which does not exist here.
	movedOut      [soakCandidates]bool
	secretEdits   [soakCandidates]int
	secretDeleted [soakCandidates]bool
	hasSigner     [soakCandidates]bool
	noRollback    bool
	// deleted are the pods that the history itself has deleted.
	deleted []types.UID
	// disturbedAt is the time of the last action or fault.
	disturbedAt time.Time
}

// hit records a fault, and the pod that it deletes, if any.
func (s *soak) hit(ordinal int, deleted *corev1.Pod) {
	s.faulted[ordinal] = true
	s.downSince[ordinal] = s.audit.height
	if deleted != nil {
		s.deleted = append(s.deleted, deleted.UID)
	}
}

// broken reports whether a pod has a template with which its node cannot sign.
func broken(p *corev1.Pod) bool {
	return len(p.Spec.Containers[0].Args) > 0 || imageOf(p) == missingImage
}

// stranded reports whether the history has left a validator in a state in which it may be unable to sign.
func (s *soak) stranded(t *testing.T, ordinal int) bool {
	t.Helper()
	_, down := s.downSince[ordinal]
	switch {
	case down, s.movedOut[ordinal], s.secretEdits[ordinal] > 1:
		return true
	// An upgrade must restart a validator whose Secret is prepared for another operation.
	case s.secretEdits[ordinal] > 0 && s.upgraded():
		return true
	// An upgrade deploys the template as the user left it, and --no-rollback keeps it on request.
	case s.template != nil && (s.upgraded() || s.noRollback):
		pod := s.findPod(t, ordinal)
		return pod != nil && broken(pod)
	}
	return false
}

// excuse tells the audit which jailings and halts the history itself can cause now. checkStops and
// checkSettled still check Rollcall's part in such a halt.
func (s *soak) excuse(t *testing.T) {
	t.Helper()
	// A stopping node may sign some more blocks, and the audit's height lags.
	const lingers = 10
	for ordinal, since := range s.downSince {
		if s.audit.height > since+lingers && s.signs(t, ordinal) {
			delete(s.downSince, ordinal)
		}
	}

	mayHalt := false
	for ordinal := range soakCandidates {
		v := s.stakes[validator(ordinal)]
		stranded := v.staked() && s.stranded(t, ordinal)
		mayHalt = mayHalt || stranded && v.bonded()
		excused := slices.Index(s.audit.plannedJails, v.address())
		switch {
		case stranded && excused < 0:
			s.audit.plannedJails = append(s.audit.plannedJails, v.address())
		case !stranded && excused >= 0 && s.signs(t, ordinal) && s.neverJailed(t, v.address()):
			s.audit.plannedJails = slices.Delete(s.audit.plannedJails, excused, excused+1)
		}
	}

	if s.audit.haltExpected && !mayHalt {
		// The next headers may still show the halt.
		s.audit.plannedHalts = append(s.audit.plannedHalts, s.audit.height)
	}
	s.audit.haltExpected = mayHalt
}

// signs reports whether a validator has a ready pod, and has signed the last complete commit.
func (s *soak) signs(t *testing.T, ordinal int) bool {
	t.Helper()
	pod := s.findPod(t, ordinal)
	if pod == nil || !isReady(pod) {
		return false
	}
	ctx, cancel := context.WithTimeout(t.Context(), pollInterval)
	defer cancel()
	commit, err := s.chain().Commit(ctx, s.audit.height-1)
	return err == nil && slices.Contains(commit.Signers, s.stakes[validator(ordinal)].address())
}

// neverJailed is false if the chain does not answer. An excused jailing stays in the chain's state.
func (s *soak) neverJailed(t *testing.T, address string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), pollInterval)
	defer cancel()
	jailed, err := everJailed(ctx, s.chain())
	return err == nil && !slices.Contains(jailed, address)
}
