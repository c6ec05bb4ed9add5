package roll

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// fellSilent returns the validators that this run has restarted, and that have stopped signing since.
func (r *roller) fellSilent(c *census.Census) (silent roster.Ordinals) {
	const recentCommits = 3
	for _, v := range c.Validators {
		n := len(c.Commits)
		mayRestartAgain := r.restartCount[v.Ordinal] > 0 && r.restartCount[v.Ordinal] < maxRestarts
		if !mayRestartAgain || v.Member == nil || n < recentCommits {
			continue
		}
		signed := func(commit chain.Commit) bool { return commit.Signed(v.Identity.Address) }
		if c.Stopped(v.Identity.Address) && !slices.ContainsFunc(c.Commits[n-recentCommits:], signed) {
			silent = append(silent, v.Ordinal)
		}
	}
	return silent
}

// noteSigning records which desired validators are signing.
func (r *roller) noteSigning(c *census.Census) {
	for _, v := range c.Validators {
		if r.signed.Has(v.Ordinal) || !r.s.Wanted.Has(v.Ordinal) {
			continue
		}
		if v.Member != nil && c.Alive(v.Identity.Address) {
			r.signed = r.signed.And(roster.Ordinals{v.Ordinal})
		}
	}
}

// refuseJailed ends a roll during which the chain has jailed a validator that was signing. That validator has left
// the consensus set, so the check for missing signatures would not find it.
func (r *roller) refuseJailed(c *census.Census) error {
	for _, v := range c.Validators {
		if r.signed.Has(v.Ordinal) && v.Record.Status == chain.Jailed {
			return fault.New(fault.Refused, "the chain jailed %s during the roll, so no further validator is restarted", c.Title(v.Ordinal)).
				Hint("%s, unjail the validator, then run: %s", remedy.FixNode.As("check its node's log for peer connections"), remedy.Roll())
		}
	}
	return nil
}

// firstNotSigning returns the name of a desired validator that is in the consensus set and is not signing, or of a restarted
// node that its remote signer no longer uses. It returns "" if there is none.
func (r *roller) firstNotSigning(c *census.Census) string {
	onlyFollowers := len(r.Ordinals) > 0 && roster.IsFollower(r.Ordinals[0])
	for _, v := range c.Nodes() {
		mustSign := r.s.Wanted.Has(v.Ordinal) && (!onlyFollowers || r.signed.Has(v.Ordinal))
		if mustSign && v.Member != nil && !c.Alive(v.Identity.Address) {
			return c.Title(v.Ordinal)
		}
		if r.restartCount[v.Ordinal] > 0 && v.Pod != nil && c.Redundant(v) {
			return c.Title(v.Ordinal)
		}
	}
	return ""
}

// resumeBlocks is the number of blocks that a node may take to vote again after its only peer has restarted.
const resumeBlocks = 5

// mayResume returns a chosen validator that may have stopped signing only because the previous restart disconnected
// it. The roll must wait for that validator. Otherwise it would count as already down, and be restarted without a
// deadline that protects it from jailing.
func (t *batchWait) mayResume(c *census.Census, chosen []census.Validator) *census.Validator {
	if !t.afterProof || t.halted || c.Height >= t.first+resumeBlocks {
		return nil
	}
	for _, v := range chosen {
		hasPeers := v.Node != nil && v.Node.Peers > 0
		if v.Member != nil && hasPeers && !c.SignedLately(v.Identity.Address) {
			return &v
		}
	}
	return nil
}

// refuseScaledAway returns an error if a validator's StatefulSet was scaled down. Waiting for that validator is
// pointless, because the run that starts it again needs the lock that this run holds.
func (r *roller) refuseScaledAway(c *census.Census) error {
	missing := plan.MissingPods(r.s.Network, c.Units, r.s.Wanted)
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "%s is in the consensus set, but its StatefulSet was scaled down, so no further validator is restarted",
		c.Title(missing[0])).
		Hint("start the missing pods with %s, then %s", remedy.Scale(network.Target(r.s.Network, network.Facts{})), remedy.CommandAgain)
}
