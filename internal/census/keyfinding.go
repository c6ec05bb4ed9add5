package census

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file reports validators whose Secret holds the wrong consensus key, so that their next pod would not sign. A
// Finding is such a problem together with advice for the user. The data comes from a Census, or from status.roster, the
// list of validators in the ValidatorNetwork's status.

// ReasonKeyMismatch means that a validator's Secret does not hold its consensus key. Census.Health never returns it,
// because the running pod keeps the key that it has loaded, and can still sign. The mismatch is not always a mistake: a
// user edits the Secret before a key rotation, and before a handover (a move of the key to a remote signer or another
// network).
const ReasonKeyMismatch diag.Reason = v1alpha1.ReasonKeyMismatch

// KeyFinding returns the finding for a validator whose next pod would get another key than the staked one.
func (c *Census) KeyFinding(vnet *v1alpha1.ValidatorNetwork, validator Validator) (_ diag.Finding, found bool) {
	if validator.KeyMismatch == "" {
		return diag.Finding{}, false
	}
	subject := c.FindingSubject(vnet, validator)
	subject.runsWithSecretKey = validator.Node != nil && validator.Node.Address == validator.KeyMismatch
	return subject.KeyFinding(updatedRosterEntry(vnet, validator))
}

// KeyFindings returns the findings of all validators whose Secret holds the wrong key.
func (c *Census) KeyFindings(vnet *v1alpha1.ValidatorNetwork) (all []diag.Finding) {
	for _, validator := range c.Validators {
		if f, found := c.KeyFinding(vnet, validator); found {
			all = append(all, f)
		}
	}
	return all
}

// RecordedKeyFindings is like KeyFindings, but uses only status.roster and needs no chain node. halted is true if
// the chain cannot include a transaction.
func RecordedKeyFindings(vnet *v1alpha1.ValidatorNetwork, halted bool) (all []diag.Finding) {
	layout := roster.LayoutOf(vnet)
	for _, entry := range vnet.Status.Roster {
		s := FindingSubject{Network: vnet, Layout: layout, Ordinal: int(entry.Ordinal), Halted: halted}
		if f, found := s.KeyFinding(entry); found {
			all = append(all, f)
		}
	}
	return all
}

// KeyFinding returns the finding for the key mismatch that the validator's entry in status.roster records, if any. It
// needs no census.
func (s FindingSubject) KeyFinding(entry v1alpha1.RosterEntry) (_ diag.Finding, found bool) {
	message := describeKeyMismatch(entry)
	if message == "" {
		return diag.Finding{}, false
	}
	s.entry = entry
	return s.Finding(Verdict{Degraded, ReasonKeyMismatch, message}), true
}

// recommendKeyRestore advises the user to undo the change of a Secret, or to finish it with a rotation or a handover.
// On a halted chain only the undo is possible, because rotations and handovers need new blocks.
func recommendKeyRestore(subject FindingSubject) Recommendation {
	undo := remedy.RestoreKey.WithText("restore the staked key in the Secret")
	finish := remedy.Rotate(subject.name())
	switch {
	case awaitsIncomingKey(subject.entry):
		// Another ValidatorNetwork on the same chain is handing the key over to this network. Until the key arrives,
		// the node must run with a temporary key. The user replaces HEIGHT in the command with the height above which
		// this network's node is allowed to sign.
		undo = remedy.UseTemporaryKey.WithText("restore the temporary key in the Secret")
		finish = remedy.Handover(subject.name()).WithParameter(operation.ParamSide, "in").WithParameter(operation.ParamMinSigningHeight, "HEIGHT")
		if subject.runsWithSecretKey { // once the node has signed, its volume refuses the temporary key
			return Recommendation{remedy.New("the node already runs with that key; if the source network has not released the key, %s and delete the pod; "+
				"otherwise keep the Secret, and finish the move while the chain runs", undo), finish}
		}
	case subject.entry.KeyMismatch == SecretPublicOnly:
		finish = remedy.Handover(subject.name())
	}
	if subject.Halted || subject.entry.KeyMismatch == SecretUnusable {
		return Recommendation{Advice: undo.Advice()}
	}
	return Recommendation{remedy.New("%s, or finish the change", undo), finish}
}
