// Package verifyconsensus verifies from block signatures that validators have joined or left the
// consensus set.
//
// On success, every desired validator has signed spec.safety.signedBlocks canonical commits in a row
// (apart from its usual late votes) during the check, and was still signing at its end. Every other validator of this network was absent
// from the sets of as many commits. The evidence comes from a node other than the one being
// verified, a second node confirms it, and the chain's height increased during the check. After
// a scale-down, desired validators that are not signing at all are reported but do not fail the
// step.
//
// The status Bonded or an included transaction is not sufficient, because a change takes effect
// two blocks later. The step changes nothing, and runs with or without the lock.
package verifyconsensus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct {
	step.Common
	VerifyTimeout step.Limit    `split_words:"true" default:"20 blocks, at least 3m" desc:"how long to wait for proof that validators have joined or left"`
	VerifyPoll    time.Duration `split_words:"true" default:"2s" desc:"how often to read the latest commits when no new block is observed"`
}

// heightSources is how many nodes are asked whether the chain has produced another block.
const heightSources = 4

// Step is verify-consensus.
var Step = step.New("verify-consensus", "verify the consensus set from block signatures", verify,
	step.UnderLock("nothing to verify"), step.ByHand)

func verify(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	wanted, n := s.Wanted, census.ProofBlocks(s.Network)
	p := proof{
		s: s, blocks: n, subjects: newcomers(s, wanted),
		proven: map[int]bool{}, trials: map[int]*census.Trial{}, stakeless: map[int]int64{},
	}
	if err := s.WaitBlocks(ctx, "consensus to be verified", c.VerifyTimeout, c.VerifyPoll, p.poll); err != nil {
		return step.Result{}, fault.About(s.AskForSigners(err, p.late), fault.Subject{Validators: s.Order.Names(p.late)})
	}
	found, silent := p.last, p.silent
	if err := Write(s.Out, found); err != nil {
		return step.Result{}, err
	}
	if s.Held == nil { // kubectl rollcall verify -o json reads this entry
		s.Log.Info("verification report", "verification", reportOf(found))
	}
	here := len(wanted.Without(census.Elsewhere(s.Network)))
	msg := fmt.Sprintf("verified at height %d: %s signed %s; %s",
		found.Height, plan.Count(here-len(silent), "validator"), found.DescribeStreak(n), found.Power)
	if p.unsigned {
		msg = fmt.Sprintf("the chain produces blocks only for transactions: the set for the block after height %d contains the %d validators, and their signatures will appear in that block", found.Height, here)
	}
	if len(silent) > 0 {
		msg += "; not signing: " + strings.Join(silent, ", ")
	}
	if s.Held != nil {
		s.Event(ctx, network.Normal, "Verified", msg)
	}
	return step.Result{Message: msg}, nil
}

// ready reports whether the consensus set has exactly the desired validators, and their nodes can sign the next
// block.
func ready(c *census.Census, wanted roster.Ordinals) bool {
	for _, v := range c.Validators {
		if v.Elsewhere() {
			continue
		}
		synced, _ := c.Synced(&v)
		inSet := v.Member != nil
		if inSet != wanted.Has(v.Ordinal) || inSet && !synced {
			return false
		}
	}
	return true
}

// newcomers returns the desired validators that are not yet recorded as signing. The evidence for them must come
// from other nodes.
func newcomers(s *step.Session, wanted roster.Ordinals) (out []int) {
	for _, o := range wanted {
		if e := network.Entry(s.Network, o); e == nil || !e.Signing {
			out = append(out, o)
		}
	}
	return out
}

// A change of the validator set takes effect setUpdateDelay blocks after its transaction, and is visible after
// effectiveAfter blocks.
const (
	setUpdateDelay = 2
	effectiveAfter = setUpdateDelay + 1
)

// checkCanJoin returns an error if a desired validator has been unstaked or jailed for longer than a transaction of
// this run needs to take effect. It records in since the height at which it first saw that state.
func checkCanJoin(since map[int]int64, c *census.Census, v *census.Validator, wanted roster.Ordinals) error {
	stakeless := []chain.Status{chain.Unstaked, chain.Unstaking, chain.Jailed, chain.Tombstoned}
	if !wanted.Has(v.Ordinal) || v.Member != nil || !slices.Contains(stakeless, v.Record.Status) {
		delete(since, v.Ordinal)
		return nil
	}
	if since[v.Ordinal] == 0 {
		since[v.Ordinal] = c.Height
	}
	if c.Height-since[v.Ordinal] < effectiveAfter {
		return nil
	}
	err := fault.New(fault.TimedOut, "%s has been %s for %d blocks and cannot join the consensus set",
		c.Title(v.Ordinal), v.Record.Status, c.Height-since[v.Ordinal])
	if v.Record.Status == chain.Tombstoned {
		return err.Hint("its key double-signed and can never be used again: stop the other signer, then run %s", remedy.Replace(c.Units.Order.Name(v.Ordinal)))
	}
	return err.Hint("%s, then run scale-up again to stake the validator, or to unjail it if spec.safety.unjail is set", remedy.FixNode.As("find the cause"))
}

// missing describes what a validator still has to do, and the least number of blocks that this takes. The
// description is empty once the validator is verified. n is the required number of consecutive blocks.
func missing(c *census.Census, v *census.Validator, wanted roster.Ordinals, n int) (what string, blocks int) {
	a, in := v.Identity.Address, wanted.Has(v.Ordinal)
	switch {
	case in && v.Member == nil:
		return fmt.Sprintf("to join the consensus set (%s)", v.Record.Status), n + setUpdateDelay
	case in && c.Streak(a) < n:
		return fmt.Sprintf("to sign %s (%d so far)", c.DescribeStreak(n), c.Streak(a)), n - c.Streak(a)
	case in && c.MayBeLate(a) && !c.SignedLast(a): // it may have stopped a few blocks ago
		return "to sign another block", 1
	case !in && v.Member != nil:
		return "to leave the consensus set", n + setUpdateDelay
	case !in && c.Out(a) < n:
		return fmt.Sprintf("to stay out of the consensus set for %d blocks (%d so far)", n, c.Out(a)), n - c.Out(a)
	}
	return "", 0
}
