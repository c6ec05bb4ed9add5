package census

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// streak is the number of latest consecutive signatures that prove a validator
// alive, whatever was before: a newcomer is often too late for its first blocks.
const streak = 3

// Alive reports whether a member really signs: it signed the last commits
// without a gap, or at least 90 % of those in the window whose set it was in
// and not neither of the last two.
func (c *Census) Alive(address string) bool {
	var in, signed, run int
	for _, k := range c.Commits {
		if _, ok := k.Votes[address]; !ok {
			run = 0
			continue
		}
		in++
		run++
		if !k.Signed(address) {
			run = 0
			continue
		}
		signed++
	}
	if run >= streak {
		return true
	}
	return !c.Stopped(address) && in > 0 && signed >= in-in/10
}

// Stopped reports whether a member is missing from more of the last commits than a late vote explains.
func (c *Census) Stopped(address string) bool {
	n := len(c.Commits)
	return n >= 2 && !c.Commits[n-1].Signed(address) && !c.Commits[n-2].Signed(address)
}

// Joined reports whether a key became a member within the last commits.
func (c *Census) Joined(address string) bool {
	if len(c.Commits) == 0 {
		return false
	}
	_, before := c.Commits[0].Votes[address]
	_, now := c.Set.Find(address)
	return now && !before
}

// SignedLately reports whether a member has signed any of the last few commits. It is true for a
// validator that misses too many votes to be Alive, which an outage could still get jailed.
func (c *Census) SignedLately(address string) bool {
	const few = 5
	return c.Alive(address) || slices.ContainsFunc(c.Commits[max(0, len(c.Commits)-few):], func(k chain.Commit) bool { return k.Signed(address) })
}

// ProofBlocks returns the number of consecutive signatures that prove a validator. A census has no more
// commits than Window, whatever spec.safety.signedBlocks specifies.
func ProofBlocks(n *v1alpha1.ValidatorNetwork) int {
	return min(int(n.Spec.Safety.SignedBlocks), Window)
}

// Streak returns how many of the latest commits in a row a validator signed.
func (c *Census) Streak(address string) (n int) {
	for i := len(c.Commits) - 1; i >= 0 && c.Commits[i].Signed(address); i-- {
		n++
	}
	return n
}

// SignedSince is Streak that counts only commits above a height.
func (c *Census) SignedSince(address string, height int64) (n int) {
	for i := len(c.Commits) - 1; i >= 0 && c.Commits[i].Height > height && c.Commits[i].Signed(address); i-- {
		n++
	}
	return n
}

// Proven reports whether a member really signs, and has signed n of the last commits since its
// process began. One that began before all of them has no more to prove; nor has one of a chain
// that reports no times.
func (c *Census) Proven(address string, began time.Time, n int) bool {
	if !c.Alive(address) {
		return false
	}
	var since, signed int
	for _, k := range c.Commits {
		if k.Time.IsZero() || k.Time.After(began) {
			since++
			if k.Signed(address) {
				signed++
			}
		}
	}
	return signed >= n || since == len(c.Commits)
}

// Out returns for how many of the latest commits in a row a key was not a
// member of the set that had to sign them.
func (c *Census) Out(address string) (n int) {
	for i := len(c.Commits) - 1; i >= 0; i-- {
		if _, ok := c.Commits[i].Votes[address]; ok {
			break
		}
		n++
	}
	return n
}
