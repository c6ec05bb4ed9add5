// Package roll is the step that restarts validators one after another, and gives them the current
// pod template. It also replaces the pods for an upgrade and for a key rotation.
//
// The next validator is restarted only when the previous validator signs again. The evidence is
// blocks above the height at which the new pod became ready, read from another validator's node.
// Validators that do not sign are restarted first. A signing validator is not restarted while
// another validator is unavailable, or if the chain would halt. A validator that does not sign
// with a new template is rolled back, and the other validators are not changed. A node that would
// lose its connection to the other validators is restarted first, and so is a node that has lost
// it. On a halted chain, only pods that are not ready or have lost that connection are restarted.
//
// Each restart is recorded in the roster first, so that any later run can finish it. The step
// never changes a volume or a signing state.
package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	AtOnce        operation.AtOnce `split_words:"true" default:"1" desc:"maximum number of validators to restart concurrently, within the quorum rules, or auto for the largest such batches, by failure domain; the first signing validator is always restarted alone"`
	SettleTimeout step.Limit       `split_words:"true" default:"10 blocks, at least 1m" desc:"how long to wait for an unavailable validator before a restart is refused; in an upgrade, how long to wait for a node that is behind"`
}

const summary = "restart validators one after another, and verify that each signs before the next restart"

var underLock = step.UnderLock("no validator is restarted")

// Step is roll.
var Step = step.New("roll", summary, roll, underLock)

func roll(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	gate := transition.NewGate(s, c.Patience)
	switch {
	case p.Rolling == nil:
		return step.Result{Message: "the plan has no validator to restart"}, nil
	case p.Operation == operation.Upgrade:
		return deployUpgrade(ctx, s, c, gate, p.Rolling.Upgrade.Upgrade)
	case p.Operation == operation.Rotate:
		o := p.Subject(s.Order)
		if network.Transition(s.Network, o) == nil {
			return result(0, gate), nil
		}
		return result(1, gate), gate.RotatePod(ctx, o)
	}
	r := roller{s: s, c: c, gate: gate, Rolling: *p.Rolling, times: map[int]int{}, redialed: map[int]int{}}
	return r.run(ctx)
}

func result(restarted int, gate *transition.Gate) step.Result {
	msg := fmt.Sprintf("%s restarted and signing again; longest gap between blocks %s", plan.Count(restarted, "validator"), gate.Gap.Round(100*time.Millisecond))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}
}

// roller restarts the validators of one plan.
type roller struct {
	s    *step.Session
	c    Config
	gate *transition.Gate
	plan.Rolling
	times    map[int]int     // how often this run has restarted a validator
	redialed map[int]int     // how often it has restarted a validator only so that its node dials its peers again
	signed   roster.Ordinals // those that this run has seen sign
	jailed   []string        // restarted validators that cannot sign until they are unjailed
	tried    bool            // a restarted member has signed
	halted   bool            // the last batch was chosen on a halted chain
}

func (r *roller) run(ctx context.Context) (step.Result, error) {
	if _, err := r.gate.Pause(ctx); err != nil {
		return step.Result{}, err
	}
	for {
		batch, members, err := r.next(ctx)
		if errors.Is(err, errRedial) {
			if err = r.redial(ctx, batch); err == nil {
				continue
			}
		}
		if err != nil {
			return step.Result{}, err
		}
		if len(batch) == 0 {
			break
		}
		if r.Fresh && !r.halted {
			if waited, err := r.gate.PullImages(ctx, r.Ordinals, batch); err != nil {
				return step.Result{}, err
			} else if waited {
				continue
			}
		}
		for o := range batch {
			r.times[o]++
		}
		var more transition.MoreRestarts
		if r.halted {
			more = r.failedSince
		}
		skipped, err := r.gate.Restart(ctx, batch, more)
		if err != nil {
			return step.Result{}, err
		}
		for _, o := range skipped {
			if r.times[o]--; r.times[o] == 0 {
				delete(r.times, o)
			}
		}
		r.tried = r.tried || members && len(skipped) == 0
	}
	restarted := 0
	for _, times := range r.times {
		restarted += times
	}
	res := result(restarted, r.gate)
	if len(r.jailed) > 0 {
		res.Message = fmt.Sprintf("%s restarted; synced, but still jailed: %s", plan.Count(restarted, "validator"), fault.Several(r.jailed))
	}
	return res, r.gate.Settle(ctx)
}

// attempts is how often one run restarts a validator at most.
const attempts = 3

// next waits until validators may be restarted, and returns their transitions; none when all are
// done. members is true when they are in the consensus set.
func (r *roller) next(ctx context.Context) (batch map[int]*v1alpha1.Transition, members bool, err error) {
	var refusal error
	var first int64
	var redials bool
	err = r.s.WaitBlocks(ctx, "the next restart", r.c.SettleTimeout, time.Second, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		c, err := r.gate.Decide(ctx)
		if err != nil {
			return false, "", err
		}
		if c.Units.Unobserved() {
			return false, "the StatefulSet controller", nil
		}
		r.noteSigning(c)
		if err := r.refuseJailed(c); err != nil {
			return false, "", err
		}
		if first == 0 {
			first = c.Height
		}
		left := r.Left(c).And(r.fellSilent(c))
		halted := c.Halted() || pulse.HaltSuspected()
		r.halted = halted
		// The proof of the previous restart has just seen blocks.
		moves := len(r.times) > 0 || c.Height > first || pulse.Idle() || control.Disabled("restart-quorum")
		var chosen []census.Validator
		switch {
		case len(left) == 0:
			batch, refusal = nil, r.refuseEnd(c)
			return refusal == nil, lineOf(refusal), nil
		case r.templateChanged(c):
			return false, "", r.refuseTemplate(ctx)
		case halted && r.s.Common.Resume:
			return false, "", fault.New(fault.Refused, "the chain is halted at height %d, so the roll is not continued", c.Height).Hint("find the cause with: kubectl rollcall doctor")
		case halted:
			chosen, refusal = plan.RestartsWhileHalted(c, left)
		case !moves:
			return false, fmt.Sprintf("a block after height %d", c.Height), nil
		default:
			chosen, refusal = r.choose(ctx, c, left)
		}
		dependent := plan.Redial(r.s.Network, c, refusal, r.redialed, transition.MaxRedials)
		switch redials = dependent != nil; {
		case redials && transition.FreshAddresses(c.Units, r.s.Now(), dependent.Ordinal):
			pulse.Extend()
			return false, "DNS caches to expire, before " + c.Title(dependent.Ordinal) + " is restarted to connect to more peers", nil
		case redials:
			chosen, refusal = []census.Validator{*dependent}, nil
			batch, err = r.keepRevision(ctx, c, *dependent)
		case refusal != nil:
			return false, step.Line(refusal), nil //nolint:nilerr // a refusal may pass
		default:
			batch, err = r.transitions(ctx, c, chosen)
		}
		if err != nil {
			return false, "", err
		}
		for _, v := range chosen {
			members = members || v.Member != nil
			if refusal == nil && !halted {
				refusal = r.gate.CheckJailRisk(ctx, c, v, batch[v.Ordinal])
			}
		}
		return refusal == nil, lineOf(refusal), nil
	})
	if fault.Is(err, fault.TimedOut) && refusal != nil {
		return nil, false, refusal
	}
	if err == nil && redials {
		err = errRedial
	}
	return batch, members, err
}

// failedSince returns the transitions of the roll's other validators whose pods have become unready.
func (r *roller) failedSince(ctx context.Context) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	c, err := r.gate.Census(ctx)
	if fault.Is(err, fault.Transient) {
		return batch, nil // the proof polls again
	}
	if err != nil || c.Units.Unobserved() || r.templateChanged(c) {
		return batch, err
	}
	left := slices.DeleteFunc(r.Left(c), func(o int) bool { return r.times[o] > 0 })
	chosen, _ := plan.RestartsWhileHalted(c, left) // it refuses only an empty batch
	batch, err = r.transitions(ctx, c, chosen)
	for o := range batch {
		r.times[o]++
	}
	return batch, err
}

func lineOf(err error) string {
	if err == nil {
		return ""
	}
	return step.Line(err)
}

// choose returns the next batch on a running chain. The first member goes alone, as a trial.
func (r *roller) choose(ctx context.Context, c *census.Census, left roster.Ordinals) ([]census.Validator, error) {
	atOnce := operation.AtOnce(1)
	if r.tried {
		atOnce = r.c.AtOnce
	}
	if atOnce > 1 && plan.NeedsZones(r.s.Network, atOnce) {
		r.s.ReadZones(ctx, c)
	}
	batch, waitFor, err := plan.NextRestart(r.s.Network, c, left, atOnce)
	if waitFor != "" {
		return nil, fault.New(fault.Refused, "no validator was restarted: timed out waiting for %s", waitFor).Hint("find the cause with kubectl rollcall status; to restart the unavailable validator, run: kubectl rollcall roll NAME")
	}
	return batch, err
}

// transitions returns what the restart of each validator is to bring.
func (r *roller) transitions(ctx context.Context, c *census.Census, chosen []census.Validator) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	for _, v := range chosen {
		if r.times[v.Ordinal] >= attempts {
			return nil, fault.New(fault.Refused, "%s was recreated without the current pod template %d times: another writer resets the StatefulSet's update strategy", c.Title(v.Ordinal), attempts).
				Hint("set this in its manifest: updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}; if a GitOps tool self-heals, %s", hazard.SelfHealAdvice)
		}
		t, err := transition.PlanRestart(ctx, r.s, c, v, r.Fresh && r.Ordinals.Has(v.Ordinal), chain.Upgrade{})
		if err != nil {
			return nil, err
		}
		t.NoRollback, batch[v.Ordinal] = r.NoRollback, t
		if name := r.s.Order.Name(v.Ordinal); v.Record.Status == chain.Jailed && !slices.Contains(r.jailed, name) {
			r.jailed = append(r.jailed, name)
		}
	}
	return batch, nil
}

// refuseEnd returns why a roll that has restarted every validator is no success yet.
func (r *roller) refuseEnd(c *census.Census) error {
	if quiet := r.quiet(c); quiet != "" {
		return fault.New(fault.TimedOut, "%s stopped signing after other validators were restarted", quiet).Hint("check its node's log for peer connections")
	}
	return nil
}
