//go:build e2e

package e2e

import (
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
func (b *blame) hit(ordinal int, deleted *corev1.Pod) {
	b.faulted[ordinal] = true
	if deleted != nil {
		b.deleted = append(b.deleted, deleted.UID)
	}
}

// broken reports whether a pod has a template with which its node cannot sign.
func broken(p *corev1.Pod) bool {
	return len(p.Spec.Containers[0].Args) > 0 || imageOf(p) == missingImage
}

// stranded reports whether the history has left a validator in a state in which it may be unable to sign.
func (s *soak) stranded(t *testing.T, ordinal int) bool {
	t.Helper()
	switch {
	case s.faulted[ordinal], s.movedOut[ordinal], s.secretEdits[ordinal] > 1:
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

// excuse tells the audit which jailings and halts the history itself can cause. checkStops and
// checkSettled still check Rollcall's part in such a halt.
func (s *soak) excuse(t *testing.T) {
	t.Helper()
	for ordinal := range soakCandidates {
		address := s.stakes[validator(ordinal)].address()
		if s.stakes[validator(ordinal)].staked() && !slices.Contains(s.audit.plannedJails, address) && s.stranded(t, ordinal) {
			s.audit.plannedJails = append(s.audit.plannedJails, address)
			s.audit.haltExpected = true
		}
	}
}
