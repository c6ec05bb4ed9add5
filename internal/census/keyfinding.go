package census

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ReasonKeyMismatch means that a validator's Secret does not hold its consensus key. Health never returns it,
// because the running pod may still sign. A key rotation, or a handover to another signer, also starts from this
// state.
const ReasonKeyMismatch Reason = v1alpha1.ReasonKeyMismatch

// KeyFinding returns the finding for a validator whose next pod would get another key than the staked one.
func (c *Census) KeyFinding(n *v1alpha1.ValidatorNetwork, v Validator) (_ Finding, found bool) {
	if v.KeyMismatch == "" {
		return Finding{}, false
	}
	return c.Subject(n, v).KeyFinding(entryOf(n, v))
}

// KeyFindings returns the KeyFinding of each validator that has one.
func (c *Census) KeyFindings(n *v1alpha1.ValidatorNetwork) (all []Finding) {
	for _, v := range c.Validators {
		if f, found := c.KeyFinding(n, v); found {
			all = append(all, f)
		}
	}
	return all
}

// RecordedKeyFindings is like KeyFindings, but uses only status.roster and needs no chain node. halted is true if
// the chain cannot include a transaction.
func RecordedKeyFindings(n *v1alpha1.ValidatorNetwork, halted bool) (all []Finding) {
	order := roster.OrderOf(n)
	for _, e := range n.Status.Roster {
		s := Subject{Network: n, Order: order, Ordinal: int(e.Ordinal), Halted: halted}
		if f, found := s.KeyFinding(e); found {
			all = append(all, f)
		}
	}
	return all
}

// KeyFinding returns the finding for the key that the subject's roster entry records. It needs no census.
func (s Subject) KeyFinding(e v1alpha1.RosterEntry) (_ Finding, found bool) {
	message := keyMismatch(e)
	if message == "" {
		return Finding{}, false
	}
	s.entry = e
	return s.Finding(Verdict{Degraded, ReasonKeyMismatch, message}), true
}

// restoreKey advises the user to undo or finish the change of a Secret. A halted chain allows only the undo,
// because rotations and handovers need blocks.
func restoreKey(s Subject) Fix {
	undo := remedy.RestoreKey.As("restore the staked key in the Secret")
	finish := remedy.Rotate(s.name())
	switch {
	case awaitsArrival(s.entry):
		undo = remedy.UseTemporaryKey.As("restore the temporary key in the Secret")
		finish = remedy.Handover(s.name()).With(operation.ParamSide, "in").With(operation.ParamFloor, "HEIGHT")
	case s.entry.KeyMismatch == SecretPublicOnly:
		finish = remedy.Handover(s.name())
	}
	if s.Halted || s.entry.KeyMismatch == SecretUnusable {
		return Fix{Remedy: undo.Advice()}
	}
	return Fix{remedy.New("%s, or finish the change", undo), finish}
}
