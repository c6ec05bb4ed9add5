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
func (r *roller) fellSilent(c *census.Census) (again roster.Ordinals) {
	const lately = 3
	for _, v := range c.Validators {
		n := len(c.Commits)
		if r.times[v.Ordinal] == 0 || r.times[v.Ordinal] >= attempts || v.Member == nil || n < lately {
			continue
		}
		signed := func(k chain.Commit) bool { return k.Signed(v.Identity.Address) }
		if c.Stopped(v.Identity.Address) && !slices.ContainsFunc(c.Commits[n-lately:], signed) {
			again = append(again, v.Ordinal)
		}
	}
	return again
}

// noteSigning remembers the desired validators that sign.
func (r *roller) noteSigning(c *census.Census) {
	for _, v := range c.Validators {
		if !r.signed.Has(v.Ordinal) && r.s.Wanted.Has(v.Ordinal) && v.Member != nil && c.Alive(v.Identity.Address) {
			r.signed = r.signed.And(roster.Ordinals{v.Ordinal})
		}
	}
}

// refuseJailed ends a roll during which the chain has jailed a validator that signed. That
// validator has left the set, so the check for silent members would miss it.
func (r *roller) refuseJailed(c *census.Census) error {
	for _, v := range c.Validators {
		if r.signed.Has(v.Ordinal) && v.Record.Status == chain.Jailed {
			return fault.New(fault.Refused, "the chain jailed %s during the roll, so no further validator is restarted", c.Title(v.Ordinal)).
				Hint("%s, unjail the validator, then run: %s", remedy.FixNode.As("check its node's log for peer connections"), remedy.Roll())
		}
	}
	return nil
}

// quiet names a desired validator that is in the set and does not sign, or a restarted node that no
// longer serves its signer; empty when there is none.
func (r *roller) quiet(c *census.Census) string {
	onlyFollowers := len(r.Ordinals) > 0 && roster.IsFollower(r.Ordinals[0])
	for _, v := range c.Nodes() {
		owed := r.s.Wanted.Has(v.Ordinal) && (!onlyFollowers || r.signed.Has(v.Ordinal))
		if owed && v.Member != nil && !c.Alive(v.Identity.Address) || r.times[v.Ordinal] > 0 && v.Pod != nil && c.Redundant(v) {
			return c.Title(v.Ordinal)
		}
	}
	return ""
}

// resumeBlocks is how long a node may take to vote again after its only peer has returned.
const resumeBlocks = 5

// mayResume returns a chosen validator that may be silent only because the previous restart has cut it
// off. The gate would restart it without a jail deadline, as if it had nothing to lose.
func (t *turn) mayResume(c *census.Census, chosen []census.Validator) *census.Validator {
	if !t.afterProof || t.halted || c.Height >= t.first+resumeBlocks {
		return nil
	}
	for _, v := range chosen {
		if v.Member != nil && v.Node != nil && v.Node.Peers > 0 && !c.SignedLately(v.Identity.Address) {
			return &v
		}
	}
	return nil
}

// refuseScaledAway returns why waiting for the other validators is futile: a member's pod was scaled away,
// and the run that starts it again needs the lock.
func (r *roller) refuseScaledAway(c *census.Census) error {
	missing := plan.MissingPods(r.s.Network, c.Units, r.s.Wanted)
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "%s is in the consensus set, but its StatefulSet was scaled down, so no further validator is restarted", c.Title(missing[0])).
		Hint("start the missing pods with %s, then %s", remedy.Scale(network.Target(r.s.Network, network.Facts{})), remedy.CommandAgain)
}
