// Package verifyconsensus verifies from block signatures that validators have joined or left the
// consensus set.
//
// On success, every desired validator was in the consensus set and signed the last
// spec.safety.signedBlocks canonical commits. Every other validator of this network was absent
// from the sets of those commits. The evidence comes from a node other than the one being
// verified, a second node confirms it, and the chain's height increased during the check. After
// a scale-down, desired validators that are not signing at all are reported but do not fail the
// step.
//
// The status Bonded or an included transaction is not sufficient, because a change takes effect
// two blocks later. The step changes nothing, and runs with or without the lock.
package verifyconsensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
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

// fewNodes is how many nodes are asked whether the chain has produced another block.
const fewNodes = 4

// Step is verify-consensus.
var Step = step.New("verify-consensus", "verify the consensus set from block signatures", verify,
	step.UnderLock("nothing to verify"), step.ByHand)

func verify(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	wanted := s.Wanted
	n := census.ProofBlocks(s.Network)
	subjects := newcomers(s, wanted)
	var first int64
	var found *census.Census
	complete := false // the proof, but for a block that shows that the chain goes on
	var silent []string
	var late []int // whose proof isn't complete
	proven := map[int]bool{}
	unsigned := false            // an idle chain has no block yet that newcomers could sign
	stakeless := map[int]int64{} // since which height
	var hopeless error           // its code would be waited out
	err := s.WaitBlocks(ctx, "consensus to be verified", c.VerifyTimeout, c.VerifyPoll, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		if complete {
			return pulse.Idle() || s.Advanced(ctx, found, fewNodes), fmt.Sprintf("a block after %d%s", found.Height, found.Takes(1)), nil
		}
		var err error
		if found, err = s.Take(ctx, census.Options{Wanted: wanted, Subjects: subjects, Next: pulse.Idle()}); err != nil {
			return false, "", err
		}
		if first == 0 {
			first = found.Height
		}
		var waiting []string
		left := 0 // blocks until the proof is complete, at best
		silent, late = nil, nil
		for i := range found.Validators {
			v := &found.Validators[i]
			if v.Elsewhere() {
				continue
			}
			if operation.Of(s.Part()).ScalesDown() && wanted.Has(v.Ordinal) && (v.Member == nil || v.Signed == 0) {
				silent = append(silent, fmt.Sprintf("%s (%s)", found.Title(v.Ordinal), v.Record.Status))
				continue
			}
			if operation.Of(s.Part()).OnlyStakes() && !wanted.Has(v.Ordinal) && v.Staked() {
				continue // it leaves afterwards, if it does
			}
			if hopeless = cantJoin(stakeless, found, v, wanted); hopeless != nil {
				hopeless = fault.About(hopeless, fault.Subject{Validators: []string{s.Order.Name(v.Ordinal)}})
				return true, "", nil //nolint:nilerr // the wait is over; told below
			}
			if w, blocks := missing(found, v, wanted, n); w != "" && !proven[v.Ordinal] {
				waiting, late, left = append(waiting, found.Title(v.Ordinal)+" "+w), append(late, v.Ordinal), max(left, blocks)
				continue
			}
			proven[v.Ordinal] = true
		}
		if len(waiting) > 0 && pulse.Idle() {
			if unsigned = found.Next && ready(found, wanted); unsigned {
				return true, "", nil
			}
		}
		if complete = len(waiting) == 0 && found.Height == first; complete {
			waiting = append(waiting, fmt.Sprintf("a block after %d", found.Height))
		}
		return len(waiting) == 0, fmt.Sprintf("at height %d: %s%s", found.Height, fault.Several(waiting), found.Takes(left)), nil
	})
	if err := errors.Join(err, hopeless); err != nil {
		return step.Result{}, fault.About(s.AskForSigners(err, late), fault.Subject{Validators: s.Order.Names(late)})
	}
	if err := Write(s.Out, found); err != nil {
		return step.Result{}, err
	}
	if s.Held == nil { // kubectl rollcall verify -o json reads this entry
		s.Log.Info("verification report", "verification", reportOf(found))
	}
	here := len(wanted.Without(census.Elsewhere(s.Network)))
	msg := fmt.Sprintf("verified at height %d: %s signed %d blocks in a row; %s", found.Height, plan.Count(here-len(silent), "validator"), n, found.Power)
	if unsigned {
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

// ready reports whether the set of the census is as wanted, and the validators' nodes can
// sign the next block.
func ready(c *census.Census, wanted roster.Ordinals) bool {
	for _, v := range c.Validators {
		if synced, _ := c.Synced(&v); !v.Elsewhere() && ((v.Member != nil) != wanted.Has(v.Ordinal) || v.Member != nil && !synced) {
			return false
		}
	}
	return true
}

// newcomers are the validators that weren't proven in consensus before: their
// own nodes are no witnesses.
func newcomers(s *step.Session, wanted roster.Ordinals) (out []int) {
	for _, o := range wanted {
		if e := network.Entry(s.Network, o); e == nil || !e.Signing {
			out = append(out, o)
		}
	}
	return out
}

// delay is how many blocks a change of the set takes, and effective more than that.
const (
	delay     = 2
	effective = delay + 1
)

// cantJoin returns an error once a wanted validator has been without what it
// takes to join for longer than a transaction of this run needs to be effective.
func cantJoin(since map[int]int64, c *census.Census, v *census.Validator, wanted roster.Ordinals) error {
	stakeless := []chain.Status{chain.Unstaked, chain.Unstaking, chain.Jailed, chain.Tombstoned}
	if !wanted.Has(v.Ordinal) || v.Member != nil || !slices.Contains(stakeless, v.Record.Status) {
		delete(since, v.Ordinal)
		return nil
	}
	if since[v.Ordinal] == 0 {
		since[v.Ordinal] = c.Height
	}
	if c.Height-since[v.Ordinal] < effective {
		return nil
	}
	err := fault.New(fault.TimedOut, "%s has been %s for %d blocks and cannot join the consensus set", c.Title(v.Ordinal), v.Record.Status, c.Height-since[v.Ordinal])
	if v.Record.Status == chain.Tombstoned {
		return err.Hint("its key double-signed and can never be used again: stop the other signer, then run %s", remedy.Replace(c.Units.Order.Name(v.Ordinal)))
	}
	return err.Hint("%s, then run scale-up again to stake the validator, or to unjail it if spec.safety.unjail is set", remedy.FixNode.As("find the cause"))
}

// missing says what a validator's proof lacks, and how many blocks that takes at best;
// empty when it is complete.
func missing(c *census.Census, v *census.Validator, wanted roster.Ordinals, n int) (what string, blocks int) {
	a, in := v.Identity.Address, wanted.Has(v.Ordinal)
	switch {
	case in && v.Member == nil:
		return fmt.Sprintf("to join the consensus set (%s)", v.Record.Status), n + delay
	case in && c.Streak(a) < n:
		return fmt.Sprintf("to sign %d blocks in a row (%d so far)", n, c.Streak(a)), n - c.Streak(a)
	case !in && v.Member != nil:
		return "to leave the consensus set", n + delay
	case !in && c.Out(a) < n:
		return fmt.Sprintf("to stay out of the consensus set for %d blocks (%d so far)", n, c.Out(a)), n - c.Out(a)
	}
	return "", 0
}
