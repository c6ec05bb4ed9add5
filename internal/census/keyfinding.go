package census

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ReasonKeyMismatch is the finding that a validator's Secret does not hold its key. Health never returns it: the
// running pod may still sign, and a rotation or a handover starts from this state.
const ReasonKeyMismatch Reason = v1alpha1.ReasonKeyMismatch

// KeyFinding returns the finding for a validator whose next pod would get another key than the staked one.
func (c *Census) KeyFinding(n *v1alpha1.ValidatorNetwork, v Validator) (_ Finding, found bool) {
	if v.SecretKey == "" {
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

// RecordedKeyFindings is KeyFindings without a census, from the roster. halted is true if the chain cannot
// include a transaction.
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

// restoreKey undoes or finishes the change of a Secret. Neither a rotation nor a handover works without blocks.
func restoreKey(s Subject) Fix {
	undo := remedy.RestoreKey.As("restore the staked key in the Secret")
	finish := remedy.Rotate(s.name())
	switch {
	case awaitsArrival(s.entry):
		undo = remedy.UseTemporaryKey.As("restore the temporary key in the Secret")
		finish = remedy.Handover(s.name()).With(operation.ParamSide, "in").With(operation.ParamFloor, "HEIGHT")
	case s.entry.SecretKey == SecretPublicOnly:
		finish = remedy.Handover(s.name())
	}
	if s.Halted || s.entry.SecretKey == SecretUnusable {
		return Fix{Remedy: undo.Advice()}
	}
	return Fix{remedy.New("%s, or finish the change", undo), finish}
}
