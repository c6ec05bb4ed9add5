// Package roll checks, plans, executes and finishes a rolling restart of validators.
//
// Before each batch it takes a census: a snapshot of the pods, the nodes and the chain. Each restart is recorded in
// the status as a transition, and ends with a proof: new blocks that the validator has signed. A trial is the
// additional time for which a pod with a new template must stay ready.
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
		restartCount: map[int]int{}, redialed: map[int]int{}, confirmed: map[types.UID]bool{},
	}
	return r.run(ctx)
}

// Result is the result of a step whose restarted validators sign again.
func Result(restarted int, g *restart.Runner) step.Result {
	noun := "validator"
	if g.Last != nil && len(g.Last.Further) > 0 {
		noun = "node"
	}
	msg := fmt.Sprintf("%s restarted and signing again; longest gap between blocks %s",
		plan.Count(restarted, noun), g.Gap.Round(100*time.Millisecond))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}
}

// roller restarts the validators of one plan.
type roller struct {
	s      *step.Session
	limits Limits
	gate   *restart.Runner
	pace   *pace
	plan.Rolling
	restartCount map[int]int     // how often this run has restarted each validator, by ordinal
	redialed     map[int]int     // how often it has restarted a validator only so that its node dials its peers again
	signed       roster.Ordinals // the validators that this run has seen sign
	jailed       []string        // restarted validators that cannot sign until they are unjailed
	pulled       bool            // the images were pulled in advance
	halted       bool            // the last batch was chosen on a halted chain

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
			err = r.redial(ctx, batch)
			if err == nil {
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
			r.restartCount[o]++
		}
		var more restart.MoreRestarts
		if r.halted {
			more = r.planNewlyFailed
		}
		skipped, err := r.gate.Restart(ctx, batch, more)
		if err != nil {
			return step.Result{}, err
		}
		for _, o := range skipped {
			r.restartCount[o]--
			if r.restartCount[o] == 0 {
				delete(r.restartCount, o)
			}
		}
		warnings.relay(ctx, r.s, r.gate.Last.Units, batch)
		r.pace.pass(slices.DeleteFunc(nodes, func(v census.Validator) bool { return skipped.Has(v.Ordinal) }))
	}
	if err := r.gate.Settle(ctx); err != nil {
		return r.result(), err
	}
	return r.result(), refuseOutdatedPod(r.s, r.gate.Last)
}

// refuseOutdatedPod fails a user's roll of the whole network if a pod had to keep its old revision. It runs last,
// because the other pods may need the new template urgently. Reconcile reports such a pod as drift instead.
func refuseOutdatedPod(s *step.Session, c *census.Census) error {
	wholeNetwork := s.Common.Operation == operation.Roll && len(s.Common.Names) == 0
	if !wholeNetwork || s.Common.Resume || s.ByReconcile() {
		return nil
	}
	return plan.RefuseStraggler(s.Network, c.Units)
}

func (r *roller) result() step.Result {
	restarted := len(r.restartCount)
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

// maxRestarts is the maximum number of times that one run restarts a validator.
const maxRestarts = 3

// proofValidity is how long the proof of a restart counts as evidence that the chain is running. It expires because the
// run may reconnect a node after the proof, which takes time.
const proofValidity = 5 * time.Second

// next waits until a batch of validators may be restarted, and returns their transitions and nodes. The batch is
// empty when the roll is complete.
func (r *roller) next(ctx context.Context) (batch map[int]*v1alpha1.Transition, nodes []census.Validator, err error) {
	t := &batchWait{roller: r, afterProof: len(r.restartCount) > 0 && time.Since(r.gate.Last.Taken) < proofValidity}
	if r.gate.Last == nil {
		t.first = r.s.PassedHeight(time.Now())
	}
	err = r.s.WaitBlocks(ctx, "the next restart", r.limits.Settle, time.Second, t.poll)
	if err == nil && t.redials {
		err = errRedial
	}
	return t.batch, t.nodes, err
}

// batchWait holds the state of the wait for the next batch.
type batchWait struct {
	*roller
	first   int64 // the height of the plan, or else the height at the first poll
	batch   map[int]*v1alpha1.Transition
	nodes   []census.Validator // the nodes of the batch
	redials bool               // the batch only reconnects a node
	// afterProof is true if the proof of the previous restart has just seen blocks.
	afterProof bool
}

func (t *batchWait) census(ctx context.Context) (*census.Census, error) {
	if t.afterProof && t.first == 0 {
		return t.gate.DecideAfterProof(ctx)
	}
	return t.gate.Decide(ctx)
}

func (t *batchWait) poll(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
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
	remaining := t.Left(c).And(t.fellSilent(c))
	t.halted = c.Halted() || pulse.HaltSuspected()
	chainAdvances := t.afterProof || c.Height > t.first ||
		pulse.Idle() || control.Disabled("restart-quorum")
	removesHaltHeight := func() bool { return c.Halted() && plan.PendingHaltHeight(t.s.Network, c, t.s.Wanted).Removes() }
	var chosen []census.Validator
	var refusal error
	switch {
	case len(remaining) == 0:
		t.batch = nil
		return step.DoneUnless(t.checkAllSigning(c)), nil
	case t.templateChanged(c):
		return step.Outcome{}, t.refuseTemplate(ctx)
	case t.halted && t.s.Common.Resume && !removesHaltHeight():
		return step.Outcome{}, fault.New(fault.Refused, "the chain is halted at height %d, so the roll is not continued", c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	case t.halted:
		chosen, refusal = t.chooseWhileHalted(c, remaining)
	case !chainAdvances:
		return step.Waitingf("a block after height %d", c.Height), nil
	default:
		chosen, refusal = t.choose(ctx, c, remaining)
	}
	if err := t.refuseScaledAway(c); err != nil && refusal != nil {
		return step.Outcome{}, err
	}
	return t.admit(ctx, pulse, c, chosen, refusal)
}

// refuseToContinue ends the roll if a validator was jailed, a restarted pod has failed, or a halt height is at risk.
func (r *roller) refuseToContinue(ctx context.Context, c *census.Census) error {
	err := r.refuseJailed(c)
	if err == nil && r.hasTimeForTrials(c) {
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

// hasTimeForTrials reports whether the roll can wait for trials: the chain is not halted, and no halt height is pending.
func (r *roller) hasTimeForTrials(c *census.Census) bool {
	return !r.halted && !c.Halted() && plan.PendingHaltHeight(r.s.Network, c, r.s.Wanted).Empty()
}

// admit sets the batch to the chosen validators, or to a node that must reconnect to its peers first. refusal is the
// reason why no validator was chosen, if any.
func (t *batchWait) admit(
	ctx context.Context, pulse *step.Pulse, c *census.Census, chosen []census.Validator, refusal error,
) (_ step.Outcome, err error) {
	if v := t.mayResume(c, chosen); v != nil && !pulse.Idle() {
		return step.Waiting(c.Title(v.Ordinal) + " to sign again after the previous restart").WithProgress(true), nil
	}
	dependent := plan.Redial(t.s.Network, c, refusal, t.redialed, t.maxRedials(c))
	t.redials = dependent != nil
	switch {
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

// planNewlyFailed returns transitions for the roll's remaining validators whose pods have become unready. On a halted
// chain, they are added to the batch in progress.
func (r *roller) planNewlyFailed(ctx context.Context) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	c, err := r.gate.Census(ctx)
	if fault.Is(err, fault.Transient) {
		return batch, nil // the proof polls again
	}
	if err != nil || c.Units.Unobserved() || r.templateChanged(c) {
		return batch, err
	}
	remaining := slices.DeleteFunc(r.Left(c), func(o int) bool { return r.restartCount[o] > 0 })
	chosen, _ := plan.RestartsWhileHalted(c, remaining) // it refuses only an empty batch
	batch, err = r.transitions(ctx, c, chosen)
	for o := range batch {
		r.restartCount[o]++
	}
	return batch, err
}

// choose returns the next batch on a running chain.
func (r *roller) choose(ctx context.Context, c *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	if atOnce := r.pace.Size(c, remaining); atOnce > 1 && plan.NeedsZones(r.s.Network, atOnce) {
		r.s.ReadZones(ctx, c)
	}
	batch, waitFor, err := r.pace.Next(r.s.Network, c.Confirmed(), r.Rolling, remaining)
	if waitFor != "" {
		return nil, fault.New(fault.Refused, "no validator was restarted: timed out waiting for %s", waitFor).
			Hint("find the cause with %s; to restart the unavailable validator, run: %s", remedy.Status(), remedy.Roll("NAME"))
	}
	return batch, err
}

// chooseWhileHalted returns the next batch on a halted chain. It refuses if all candidates are still starting: they
// may end the halt, and the new template can then be rolled out with all checks.
func (r *roller) chooseWhileHalted(c *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	if len(r.restartCount) > 0 { // a halt in the middle of a roll is no reason to give all sentries an untried template
		remaining = roster.WithoutFollowers(remaining)
	}
	batch, err := plan.RestartsWhileHalted(c, remaining)
	failing := func(v census.Validator) bool { return !gate.Returning(c, v.Pod, plan.RestartTime(r.s.Network)) }
	if err != nil || slices.ContainsFunc(batch, failing) {
		return batch, err
	}
	return nil, fault.New(fault.Refused, "the chain is halted at height %d, and %s is still starting", c.Height, c.Title(batch[0].Ordinal)).
		Hint("follow the start with %s, then %s", remedy.Status(), remedy.CommandAgain)
}

// transitions plans the restart of each chosen validator.
func (r *roller) transitions(ctx context.Context, c *census.Census, chosen []census.Validator) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	for _, v := range chosen {
		if r.restartCount[v.Ordinal] >= maxRestarts {
			return nil, fault.New(fault.Refused, "%s was recreated without the current pod template %d times: %s resets the StatefulSet's update strategy",
				c.Title(v.Ordinal), maxRestarts, c.Units.Each[v.Ordinal].OtherWriter()).
				Hint("set this in its manifest: updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}; if a GitOps tool self-heals, %s; then run: %s",
					hazard.SelfHealAdvice, remedy.Roll())
		}
		t, err := gate.PlanRestart(ctx, r.s, c, v, gate.Intent{Fresh: r.Fresh && r.Ordinals.Has(v.Ordinal), NoRollback: r.NoRollback})
		if err == nil && r.hasTimeForTrials(c) {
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

// checkAllSigning fails a roll that has restarted every validator if a validator is not signing.
func (r *roller) checkAllSigning(c *census.Census) error {
	switch firstNotSigning := r.firstNotSigning(c); {
	case firstNotSigning != "" && r.halted:
		return fault.New(fault.TimedOut, "the chain is halted at height %d", c.Height).Hint("find the cause with: %s", remedy.Doctor())
	case firstNotSigning != "":
		return fault.New(fault.TimedOut, "%s stopped signing after other validators were restarted", firstNotSigning).
			Hint("%s; to restart it, run: %s", remedy.FixNode.As("check its node's log for peer connections"), remedy.Roll("NAME"))
	}
	return nil
}
