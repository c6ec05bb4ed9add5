package roll

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file checks that a rolling restart ("roll") does not stop other validators from signing.

// stoppedSigning returns the validators that this run has restarted, and that have stopped signing since. The roll
// restarts them again, so a validator that has used up its maxRestarts is left out.
func (r *roller) stoppedSigning(snapshot *census.Census) (notSigning roster.Ordinals) {
	const recentCommits = 3
	for _, validator := range snapshot.Validators {
		commitCount := len(snapshot.Commits)
		mayRestartAgain := r.restartCount[validator.Ordinal] > 0 && r.restartCount[validator.Ordinal] < maxRestarts
		if !mayRestartAgain || validator.SetEntry == nil || commitCount < recentCommits {
			continue
		}
		signed := func(commit chain.Commit) bool { return commit.Signed(validator.Identity.Address) }
		if snapshot.HasStoppedSigning(validator.Identity.Address) && !slices.ContainsFunc(snapshot.Commits[commitCount-recentCommits:], signed) {
			notSigning = append(notSigning, validator.Ordinal)
		}
	}
	return notSigning
}

// recordSigningValidators records which desired validators are signing.
func (r *roller) recordSigningValidators(snapshot *census.Census) {
	for _, validator := range snapshot.Validators {
		if r.seenSigning.Has(validator.Ordinal) || !r.session.DesiredValidators.Has(validator.Ordinal) {
			continue
		}
		if validator.SetEntry != nil && snapshot.CountsAsLive(validator.Identity.Address) {
			r.seenSigning = r.seenSigning.Union(roster.Ordinals{validator.Ordinal})
		}
	}
}

// requireNoneJailed returns an error if the chain has jailed a validator that this run has seen sign. A jailed
// validator has left the consensus set, so the check for missing signatures would not find it.
func (r *roller) requireNoneJailed(snapshot *census.Census) error {
	for _, validator := range snapshot.Validators {
		if r.seenSigning.Has(validator.Ordinal) && validator.StakingRecord.Status == chain.Jailed {
			return fault.New(fault.Refused, "the chain jailed %s during the roll, so no further validator is restarted",
				snapshot.DisplayName(validator.Ordinal)).
				WithAdvice("%s, unjail the validator, then run: %s", remedy.FixNode.WithText("check its node's log for peer connections"), remedy.Roll())
		}
	}
	return nil
}

// firstNotSigning returns the name of the first node of either kind below, or "" if there is none:
//   - A desired validator that is in the consensus set, and is not signing. If the roll restarts only followers
//     (non-validator nodes), the validator counts only if this run has seen it sign before.
//   - A node that this run has restarted and that does not vote, although its validator still signs through another
//     node.
func (r *roller) firstNotSigning(snapshot *census.Census) string {
	onlyFollowers := len(r.Ordinals) > 0 && roster.IsFollower(r.Ordinals[0])
	for _, validator := range snapshot.AllNodes() {
		mustSign := r.session.DesiredValidators.Has(validator.Ordinal) && (!onlyFollowers || r.seenSigning.Has(validator.Ordinal))
		if mustSign && validator.SetEntry != nil && !snapshot.CountsAsLive(validator.Identity.Address) {
			return snapshot.DisplayName(validator.Ordinal)
		}
		if r.restartCount[validator.Ordinal] > 0 && validator.Pod != nil && snapshot.IsDownButCovered(validator) {
			return snapshot.DisplayName(validator.Ordinal)
		}
	}
	return ""
}

// resumeBlocks is the number of blocks that a node may take to vote again after its only peer has restarted.
const resumeBlocks = 5

// findRecentlyDisconnected returns a chosen validator that may have stopped signing only because the previous restart
// disconnected it, or nil.
//
// Suppose that validator-1 was the only peer of validator-2, and has just restarted. validator-2 misses a few blocks
// until it has reconnected. If the roll restarted validator-2 in that moment, it would take it for a validator that was
// down anyway. The restart of such a validator gets no deadline for a rollback, so a failing new pod could get
// validator-2 jailed. The roll therefore waits until validator-2 signs again.
func (w *batchWait) findRecentlyDisconnected(snapshot *census.Census, chosen []census.Validator) *census.Validator {
	if !w.justSawBlocks || w.chainHalted || snapshot.Height >= w.startHeight+resumeBlocks {
		return nil
	}
	for _, validator := range chosen {
		hasPeers := validator.Node != nil && validator.Node.Peers > 0
		if validator.SetEntry != nil && hasPeers && !snapshot.SignedRecently(validator.Identity.Address) {
			return &validator
		}
	}
	return nil
}

// findPossiblyReturning returns a chosen validator that does not count as signing, but whose vote may have just resumed the chain; or nil.
// A ready validator counts as voting until two commits from after the start of the wait lack it. That matters only while another
// validator is unavailable too.
func (w *batchWait) findPossiblyReturning(snapshot *census.Census, chosen []census.Validator) *census.Validator {
	const newCommits = 2
	if w.chainHalted || len(snapshot.Commits) == 0 || snapshot.Commits[len(snapshot.Commits)-1].Height >= max(w.startHeight, w.haltHeight)+newCommits {
		return nil
	}
	for _, validator := range chosen {
		isOtherUnavailable := func(other census.Validator) bool {
			return other.Ordinal != validator.Ordinal && other.SetEntry != nil && !plan.IsDependable(snapshot, other)
		}
		if validator.SetEntry != nil && workload.IsReady(validator.Pod) && !snapshot.CountsAsLive(validator.Identity.Address) &&
			slices.ContainsFunc(snapshot.Validators, isOtherUnavailable) && !guardswitch.DisabledByTest("returning-member") {
			return &validator
		}
	}
	return nil
}

// requireNoneScaledDown returns an error if a validator's StatefulSet was scaled down. Waiting for that validator is
// pointless, because the run that starts it again needs the lock that this run holds.
func (r *roller) requireNoneScaledDown(snapshot *census.Census) error {
	missing := plan.MissingPods(r.session.Network, snapshot.NodeStates, r.session.DesiredValidators)
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "%s is in the consensus set, but its StatefulSet was scaled down, so no further validator is restarted",
		snapshot.DisplayName(missing[0])).
		WithAdvice("start the missing pods with %s, then %s",
			remedy.Scale(network.TargetCount(r.session.Network, network.CountInputs{})), remedy.RunCommandAgain)
}
