package precondition

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file checks, before a validator's pod is replaced, that its Secret still has the consensus key that the chain
// expects.

// CheckAndRecordKey checks the key that a validator's next pod would load from its Secret, and stores the key's address
// in the argument restart, which is the status record of the pod restart. It returns an error if a staked validator's
// Secret differs from status.roster. That happens when a user has prepared the Secret for a key rotation, or for a move
// to another signer.
func CheckAndRecordKey(ctx context.Context, s *step.Session, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition) error {
	entry := network.RosterEntryOf(s.Network, validator.Ordinal)
	// Without a recorded key there is nothing to compare. Tests can disable this safety check by the name "restart-key".
	if entry == nil || entry.Address == "" || guardswitch.DisabledByTest("restart-key") {
		return nil
	}
	if validator.HasMovedKey() {
		return CheckNoSecondSigner(ctx, s, validator.Ordinal)
	}
	if err := checkNoLocalKeyCopy(ctx, s, validator.Ordinal); err != nil {
		return err
	}
	address, publicKeyOnly, err := ReadSecretKey(ctx, s, validator.Ordinal)
	switch name := s.Layout.Name(validator.Ordinal); {
	case err != nil && !validator.IsStaked() && fault.HasCode(err, fault.Config):
		return nil // the keys of a validator that was removed might have been destroyed
	case err != nil:
		return err
	case address != validator.Identity.Address && validator.IsStaked():
		return keyMismatchError(observed.DisplayName(validator.Ordinal), address, validator.Identity.Address).
			WithAdvice("%s", restoreKeyAdvice(observed, remedy.New("%s, or rotate it: %s", remedy.RestoreKey.WithText("restore the key"), remedy.Rotate(name))))
	case publicKeyOnly == entry.RemoteSigner, !validator.IsStaked(), publicKeyOnly && validator.SetEntry == nil:
		// Accept the Secret. Either the validator keeps its kind of signer (local key or remote signer), or the change
		// cannot affect consensus: the validator has no stake, or it switches to a remote signer while it is outside
		// the consensus set.
	case publicKeyOnly:
		return fault.New(fault.Refused, "the Secret of %s holds only the public key, so its next pod would not sign", observed.DisplayName(validator.Ordinal)).
			WithAdvice("%s", restoreKeyAdvice(observed, remedy.New("%s, or finish the move: %s",
				remedy.RestoreKey.WithText("restore the private key"), remedy.Handover(name))))
	// The remaining case is a move from a remote signer back to a key in the Secret. That is safe only if the user has
	// named this validator, and the remote signer has stopped voting.
	case !slices.Contains(s.Common.Names, name) || !HasNoRecentVotes(ctx, s, observed, address, plan.UnsignedBlocksBeforeHandover):
		return fault.New(fault.Refused, "the Secret of %s holds the private key of a remote signer, so its next pod could double-sign",
			observed.DisplayName(validator.Ordinal)).
			WithAdvice("%s; or stop the signer, wait for %d blocks without its signature, and run: %s",
				remedy.RemovePrivateKey.WithText("remove the private key"), plan.UnsignedBlocksBeforeHandover, remedy.Roll(name))
	}
	restart.ToKey, restart.RemoteSigner = address, publicKeyOnly
	return nil
}

func keyMismatchError(displayName, found, expected string) *fault.Error {
	return fault.New(fault.Refused, "the Secret of %s holds consensus key %s, but the chain expects %s", displayName, found, expected)
}

var restoreStakedKeyAdvice = remedy.New("%s, and %s", remedy.RestoreKey.WithText("restore the staked key in that Secret"), remedy.RunCommandAgain)

// restoreKeyAdvice returns whileRunning if the chain produces blocks. Otherwise it advises restoring the key, because a
// key can be neither rotated nor moved to another signer on a halted chain.
func restoreKeyAdvice(observed *census.Census, whileRunning remedy.Advice) remedy.Advice {
	if observed.Height == 0 || observed.IsHalted() {
		return restoreStakedKeyAdvice
	}
	return whileRunning
}

// CheckAndRecordKeyFromStatus is CheckAndRecordKey for a chain that may be halted or unreachable. It takes the validator's state from
// status.roster instead of querying the chain.
func CheckAndRecordKeyFromStatus(ctx context.Context, s *step.Session, workloads *workload.NodeStates, ordinal int, restart *v1alpha1.Transition) error {
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil { // a non-validator node, or a node that is not staked yet
		return nil
	}
	validator := census.Validator{
		Ordinal: ordinal, Identity: chain.Identity{Address: entry.Address}, StakingRecord: chain.StakingRecord{Status: chain.Status(entry.State)},
	}
	if plan.WasInConsensusSet(*entry) {
		validator.SetEntry = &chain.SetMember{Address: entry.Address, Power: entry.Power}
	}
	return CheckAndRecordKey(ctx, s, &census.Census{NodeStates: workloads}, validator, restart)
}

// checkNoKeyMismatch returns an error if reconcile would report the validator's Secret as a key mismatch.
func checkNoKeyMismatch(ctx context.Context, subject Subject) error {
	s, recorded := subject.Session, network.RosterEntryOf(subject.Session.Network, subject.Ordinal)
	if recorded == nil || roster.IsAuxiliary(subject.Ordinal) {
		return nil
	}
	entry := *recorded
	if mismatch, isRead := s.ReadKeyMismatches(ctx, subject.NodeStates, []v1alpha1.RosterEntry{entry})[subject.Ordinal]; isRead {
		entry.KeyMismatch = mismatch
	}
	if finding, found := (census.FindingSubject{Network: s.Network, Layout: s.Layout, Ordinal: subject.Ordinal}).KeyFinding(entry); found {
		return fault.New(fault.Refused, "%s must keep its pod", s.Layout.DisplayName(subject.Ordinal)).Because("%s", finding.Message).WithAdvice("%s", finding.FullAdvice())
	}
	return nil
}

// ReadSecretKey returns the consensus address in a validator's Secret, and whether the Secret holds
// only the public key.
func ReadSecretKey(ctx context.Context, s *step.Session, ordinal int) (address string, publicKeyOnly bool, err error) {
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return "", false, err
	}
	identity, err := s.Adapter.Identity(keysByOrdinal[ordinal])
	return identity.Address, keysByOrdinal[ordinal].HasRemoteSigner, err
}

// HasNoRecentVotes reports whether a consensus key has voted for none of the most recent blocks. It is false unless
// some chain node can provide all of those blocks.
func HasNoRecentVotes(ctx context.Context, s *step.Session, observed *census.Census, address string, blockCount int) bool {
	if len(s.DataSources(observed)) == 0 || len(observed.Commits) == 0 {
		return false
	}
	commits, err := s.ReadRecentCommits(ctx, observed, observed.Commits[len(observed.Commits)-1].Height, blockCount)
	return err == nil && len(commits) == blockCount && !slices.ContainsFunc(commits, func(commit chain.Commit) bool { return commit.Voted(address) })
}
