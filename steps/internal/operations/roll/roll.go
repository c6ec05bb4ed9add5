// Package roll admits, plans, carries out and finishes the restart of validators on a running chain.
package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Limits bound a roll.
type Limits struct {
	AtOnce operation.AtOnce
	// Settle is how long to wait for an unavailable validator before a restart is refused.
	Settle step.Limit
}

// Run restarts the validators of a plan.
func Run(ctx context.Context, s *step.Session, g *restart.Runner, p plan.Rolling, limits Limits) (step.Result, error) {
	r := roller{
		s: s, limits: limits, gate: g, Rolling: p, pace: newPace(ctx, s, limits.AtOnce),
		times: map[int]int{}, redialed: map[int]int{}, confirmed: map[types.UID]bool{},
	}
	return r.run(ctx)
}

// Result is the result of a step whose restarted validators sign again.
func Result(restarted int, g *restart.Runner) step.Result {
	noun := "validator"
	if g.Last != nil && len(g.Last.Further) > 0 {
		noun = "node"
	}
	msg := fmt.Sprintf("%s restarted and signing again; longest gap between blocks %s", plan.Count(restarted, noun), g.Gap.Round(100*time.Millisecond))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}
}

// roller restarts the validators of one plan.
type roller struct {
	s      *step.Session
	limits Limits
	gate   *restart.Runner
	pace   *pace
	plan.Rolling
	times    map[int]int     // how often this run has restarted a validator
	redialed map[int]int     // how often it has restarted a validator only so that its node dials its peers again
	signed   roster.Ordinals // those that this run has seen sign
	jailed   []string        // restarted validators that cannot sign until they are unjailed
	pulled   bool            // the images were pulled in advance
	halted   bool            // the last batch was chosen on a halted chain

	confirmed map[types.UID]bool // the pods whose node has confirmed its halt height
}

func (r *roller) run(ctx context.Context) (step.Result, error) {
	if _, err := r.gate.Pause(ctx); err != nil {
		return step.Result{}, err
	}
	warnings := settingsWarnings{}
	for {
		batch, nodes, err := r.next(ctx)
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
		if !r.halted {
			if waited, err := r.pullImages(ctx, batch); err != nil {
				return step.Result{}, err
			} else if waited {
				continue
			}
		}
		for o := range batch {
			r.times[o]++
		}
		var more restart.MoreRestarts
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
		warnings.relay(ctx, r.s, r.gate.Last.Units, batch)
		r.pace.pass(slices.DeleteFunc(nodes, func(v census.Validator) bool { return skipped.Has(v.Ordinal) }))
	}
	if err := r.gate.Settle(ctx); err != nil {
		return r.result(), err
	}
	return r.result(), refuseStraggler(r.s, r.gate.Last)
}

// refuseStraggler denies the success of a user's roll of the whole network if a pod has to keep its revision. The
// other pods are restarted first, because they may need the template urgently. Reconcile reports that pod as drift.
func refuseStraggler(s *step.Session, c *census.Census) error {
	wholeNetwork := s.Common.Operation == operation.Roll && len(s.Common.Names) == 0
	if !wholeNetwork || s.Common.Resume || s.ByReconcile() {
		return nil
	}
	return plan.RefuseStraggler(s.Network, c.Units)
}

func (r *roller) result() step.Result {
	restarted := len(r.times)
	res := Result(restarted, r.gate)
	if slices.ContainsFunc(r.Ordinals, roster.IsFollower) {
		res.Message = fmt.Sprintf("%s restarted and working again; longest gap between blocks %s",
			plan.Count(restarted, "node"), r.gate.Gap.Round(100*time.Millisecond))
	}
	if len(r.jailed) > 0 {
		res.Message = fmt.Sprintf("%s restarted; synced, but still jailed: %s", plan.Count(restarted, "validator"), fault.Names(r.jailed))
	}
	return res
}

// attempts is how often one run restarts a validator at most.
const attempts = 3

// proofLife is how long a proof shows that the chain runs. The repair of a cut-off may follow the proof.
const proofLife = 5 * time.Second

// next waits until validators may be restarted, and returns them with their transitions; none when all are done.
func (r *roller) next(ctx context.Context) (batch map[int]*v1alpha1.Transition, nodes []census.Validator, err error) {
	t := &turn{roller: r, afterProof: len(r.times) > 0 && time.Since(r.gate.Last.Taken) < proofLife}
	if r.gate.Last == nil {
		t.first = r.s.PassedHeight(time.Now())
	}
	err = r.s.WaitBlocks(ctx, "the next restart", r.limits.Settle, time.Second, t.poll)
	if err == nil && t.redials {
		err = errRedial
	}
	return t.batch, t.nodes, err
}

// turn is one wait for the next batch.
type turn struct {
	*roller
	first   int64 // the height of the plan, or at the first poll
	batch   map[int]*v1alpha1.Transition
	nodes   []census.Validator // of the batch
	redials bool               // the batch only reconnects a node
	// afterProof is true if the proof of the previous restart has just seen blocks.
	afterProof bool
}

func (t *turn) census(ctx context.Context) (*census.Census, error) {
	if t.afterProof && t.first == 0 {
		return t.gate.DecideAfterProof(ctx)
	}
	return t.gate.Decide(ctx)
}

func (t *turn) poll(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
	c, err := t.census(ctx)
	if err != nil {
		return step.Outcome{}, err
	}
	if c.Units.Unobserved() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	t.noteSigning(c)
	if err := t.refuseToContinue(ctx, c); err != nil {
		return step.Outcome{}, err
	}
	if t.first == 0 {
		t.first = c.Height
	}
	left := t.Left(c).And(t.fellSilent(c))
	t.halted = c.Halted() || pulse.HaltSuspected()
	moves := t.afterProof || c.Height > t.first || pulse.Idle() || control.Disabled("restart-quorum")
	var chosen []census.Validator
	var refusal error
	switch {
	case len(left) == 0:
		t.batch = nil
		return step.DoneUnless(t.refuseEnd(c)), nil
	case t.templateChanged(c):
		return step.Outcome{}, t.refuseTemplate(ctx)
	case t.halted && t.s.Common.Resume && !(c.Halted() && plan.PendingHaltHeight(t.s.Network, c, t.s.Wanted).Removes()):
		return step.Outcome{}, fault.New(fault.Refused, "the chain is halted at height %d, so the roll is not continued", c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	case t.halted:
		chosen, refusal = t.chooseWhileHalted(c, left)
	case !moves:
		return step.Waitingf("a block after height %d", c.Height), nil
	default:
		chosen, refusal = t.choose(ctx, c, left)
	}
	if err := t.refuseScaledAway(c); err != nil && refusal != nil {
		return step.Outcome{}, err
	}
	return t.admit(ctx, pulse, c, chosen, refusal)
}

// refuseToContinue checks what has happened since the previous restarts.
func (r *roller) refuseToContinue(ctx context.Context, c *census.Census) error {
	err := r.refuseJailed(c)
	if err == nil && r.hasTime(c) {
		err = r.gate.RecheckTrials(ctx, c)
	}
	if err == nil {
		err = r.refuseUnconfirmed(ctx, c)
	}
	if err != nil {
		return err
	}
	return r.refuseTooSlow(ctx, c)
}

// hasTime reports whether the roll can afford trials: it neither resumes a chain, nor must end before a halt height.
func (r *roller) hasTime(c *census.Census) bool {
	return !r.halted && !c.Halted() && plan.PendingHaltHeight(r.s.Network, c, r.s.Wanted).Empty()
}

// admit makes the batch from the chosen validators, or from a node that must reconnect before them. refusal is why
// no validator was chosen.
func (t *turn) admit(ctx context.Context, pulse *step.Pulse, c *census.Census, chosen []census.Validator, refusal error) (_ step.Outcome, err error) {
	if v := t.mayResume(c, chosen); v != nil && !pulse.Idle() {
		return step.Waiting(c.Title(v.Ordinal) + " to sign again after the previous restart").WithProgress(true), nil
	}
	dependent := plan.Redial(t.s.Network, c, refusal, t.redialed, t.maxRedials(c))
	switch t.redials = dependent != nil; {
	case t.redials && restart.FreshAddresses(c.Units, t.s.Now(), dependent.Ordinal):
		missing := "DNS caches to expire, before " + c.Title(dependent.Ordinal) + " is restarted to connect to more peers"
		return step.Waiting(missing).WithProgress(true), nil
	case t.redials:
		chosen, refusal = []census.Validator{*dependent}, nil
		t.batch, err = t.keepRevision(ctx, c, *dependent)
	case refusal != nil:
		return step.DoneUnless(refusal), nil
	default:
		t.batch, err = t.transitions(ctx, c, chosen)
	}
	if err != nil {
		return step.Outcome{}, err
	}
	t.nodes = chosen
	for _, v := range chosen {
		if refusal == nil && !t.halted {
			refusal = t.gate.CheckJailRisk(ctx, c, v, t.batch[v.Ordinal])
		}
	}
	return step.DoneUnless(refusal), nil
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

// choose returns the next batch on a running chain.
func (r *roller) choose(ctx context.Context, c *census.Census, left roster.Ordinals) ([]census.Validator, error) {
	if atOnce := r.pace.Size(c, left); atOnce > 1 && plan.NeedsZones(r.s.Network, atOnce) {
		r.s.ReadZones(ctx, c)
	}
	batch, waitFor, err := r.pace.Next(r.s.Network, c.Confirmed(), r.Rolling, left)
	if waitFor != "" {
		return nil, fault.New(fault.Refused, "no validator was restarted: timed out waiting for %s", waitFor).
			Hint("find the cause with %s; to restart the unavailable validator, run: %s", remedy.Status(), remedy.Roll("NAME"))
	}
	return batch, err
}

// chooseWhileHalted returns the next batch on a halted chain. A node that is just starting may end the
// halt, and a new template then gets a trial with all checks.
func (r *roller) chooseWhileHalted(c *census.Census, left roster.Ordinals) ([]census.Validator, error) {
	if len(r.times) > 0 { // a halt in the middle of a roll is no reason to give all sentries an untried template
		left = roster.WithoutFollowers(left)
	}
	batch, err := plan.RestartsWhileHalted(c, left)
	failing := func(v census.Validator) bool { return !gate.Returning(c, v.Pod, plan.RestartTime(r.s.Network)) }
	if err != nil || slices.ContainsFunc(batch, failing) {
		return batch, err
	}
	return nil, fault.New(fault.Refused, "the chain is halted at height %d, and %s is still starting", c.Height, c.Title(batch[0].Ordinal)).
		Hint("follow the start with %s, then %s", remedy.Status(), remedy.CommandAgain)
}

// transitions returns what the restart of each validator is to bring.
func (r *roller) transitions(ctx context.Context, c *census.Census, chosen []census.Validator) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	for _, v := range chosen {
		if r.times[v.Ordinal] >= attempts {
			return nil, fault.New(fault.Refused, "%s was recreated without the current pod template %d times: %s resets the StatefulSet's update strategy",
				c.Title(v.Ordinal), attempts, c.Units.Each[v.Ordinal].OtherWriter()).
				Hint("set this in its manifest: updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}; if a GitOps tool self-heals, %s; then run: %s",
					hazard.SelfHealAdvice, remedy.Roll())
		}
		t, err := gate.PlanRestart(ctx, r.s, c, v, gate.Intent{Fresh: r.Fresh && r.Ordinals.Has(v.Ordinal), NoRollback: r.NoRollback})
		if err == nil && r.hasTime(c) {
			err = r.pace.setTrial(ctx, c, v, t)
		}
		if err != nil {
			return nil, err
		}
		batch[v.Ordinal] = t
		t.Pause = r.AllowPause && !r.halted && len(plan.Indispensable(c, roster.Ordinals{v.Ordinal})) > 0
		if name := r.s.Order.Name(v.Ordinal); v.Record.Status == chain.Jailed && !slices.Contains(r.jailed, name) {
			r.jailed = append(r.jailed, name)
		}
	}
	return batch, nil
}

// refuseEnd returns why a roll that has restarted every validator is no success yet.
func (r *roller) refuseEnd(c *census.Census) error {
	switch quiet := r.quiet(c); {
	case quiet != "" && r.halted:
		return fault.New(fault.TimedOut, "the chain is halted at height %d", c.Height).Hint("find the cause with: %s", remedy.Doctor())
	case quiet != "":
		return fault.New(fault.TimedOut, "%s stopped signing after other validators were restarted", quiet).
			Hint("%s; to restart it, run: %s", remedy.FixNode.As("check its node's log for peer connections"), remedy.Roll("NAME"))
	}
	return nil
}
