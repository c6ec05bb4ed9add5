// Package roll checks, plans, executes and finishes a rolling restart ("roll") of validators.
//
// A roll restarts one batch of nodes at a time. Before each batch it takes a census: a snapshot of the pods and the
// chain. Each restart is recorded in the ValidatorNetwork's status as a transition, which is removed once the validator
// has signed new blocks. A pod with a new template must then stay ready for some more time, called its trial. A redial
// is an extra restart that only makes a node dial its peers again.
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
	// UnavailableWait is how long to wait for an unavailable validator before a restart is refused.
	Settle step.Limit
}

// Run restarts the validators of a plan.
func Run(ctx context.Context, session *step.Session, runner *restart.Runner, rolling plan.Rolling, limits Limits) (step.Result, error) {
	r := roller{
		s: session, limits: limits, gate: runner, Rolling: rolling, pace: newPace(ctx, session, limits.AtOnce),
		restartCount: map[int]int{}, redialed: map[int]int{}, confirmed: map[types.UID]bool{},
	}
	return r.run(ctx)
}

// Result returns the step result that reports how many nodes were restarted and sign again.
func Result(restarted int, runner *restart.Runner) step.Result {
	noun := "validator"
	if runner.Last != nil && len(runner.Last.Further) > 0 {
		noun = "node"
	}
	message := fmt.Sprintf("%s restarted and signing again; longest gap between blocks %s",
		plan.Count(restarted, noun), runner.Gap.Round(100*time.Millisecond))
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}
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
		for ordinal := range batch {
			r.restartCount[ordinal]++
		}
		var moreRestarts restart.MoreRestarts
		if r.halted {
			moreRestarts = r.planNewlyFailed
		}
		skipped, err := r.gate.Restart(ctx, batch, moreRestarts)
		if err != nil {
			return step.Result{}, err
		}
		for _, ordinal := range skipped {
			r.restartCount[ordinal]--
			if r.restartCount[ordinal] == 0 {
				delete(r.restartCount, ordinal)
			}
		}
		warnings.relay(ctx, r.s, r.gate.Last.Units, batch)
		r.pace.pass(slices.DeleteFunc(nodes, func(validator census.Validator) bool { return skipped.Has(validator.Ordinal) }))
	}
	if err := r.gate.Settle(ctx); err != nil {
		return r.result(), err
	}
	return r.result(), refuseOutdatedPod(r.s, r.gate.Last)
}

// requireNoOutdatedPod returns an error if a user has rolled the whole network, and a pod had to keep its old revision.
// It is the last check of a roll, because the other pods may need the new template urgently. A run of the periodic
// reconciliation skips the check, because the reconciliation reports outdated pods itself.
func refuseOutdatedPod(session *step.Session, snapshot *census.Census) error {
	wholeNetwork := session.Common.Operation == operation.Roll && len(session.Common.Names) == 0
	if !wholeNetwork || session.Common.Resume || session.ByReconcile() {
		return nil
	}
	return plan.RefuseStraggler(session.Network, snapshot.Units)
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

// signatureEvidenceLifetime is how long the signatures that verified the previous batch count as evidence that the
// chain is running. They expire because the run may spend time on a redial after it has seen them.
const proofValidity = 5 * time.Second

// awaitNextBatch waits until a batch of validators may be restarted, and returns their transitions and nodes. The batch is
// empty when the roll is complete.
func (r *roller) next(ctx context.Context) (batch map[int]*v1alpha1.Transition, nodes []census.Validator, err error) {
	wait := &batchWait{roller: r, afterProof: len(r.restartCount) > 0 && time.Since(r.gate.Last.Taken) < proofValidity}
	if r.gate.Last == nil {
		wait.first = r.s.PassedHeight(time.Now())
	}
	err = r.s.WaitBlocks(ctx, "the next restart", r.limits.Settle, time.Second, wait.poll)
	if err == nil && wait.redials {
		err = errRedial
	}
	return wait.batch, wait.nodes, err
}

// batchWait holds the state of the wait for the next batch.
type batchWait struct {
	*roller
	first   int64 // the height of the plan, or else the height at the first poll
	batch   map[int]*v1alpha1.Transition
	nodes   []census.Validator // the nodes of the batch
	redials bool               // the batch only reconnects a node
	// justSawBlocks is true if the verification of the previous batch has just seen new blocks.
	afterProof bool
}

func (w *batchWait) census(ctx context.Context) (*census.Census, error) {
	if w.afterProof && w.first == 0 {
		return w.gate.DecideAfterProof(ctx)
	}
	return w.gate.Decide(ctx)
}

func (w *batchWait) poll(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
	snapshot, err := w.census(ctx)
	if err != nil {
		return step.Outcome{}, err
	}
	if snapshot.Units.Unobserved() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	w.noteSigning(snapshot)
	if err := w.refuseToContinue(ctx, snapshot); err != nil {
		return step.Outcome{}, err
	}
	if w.first == 0 {
		w.first = snapshot.Height
	}
	remaining := w.Left(snapshot).And(w.fellSilent(snapshot))
	w.halted = snapshot.Halted() || pulse.HaltSuspected()
	chainAdvances := w.afterProof || snapshot.Height > w.first ||
		pulse.Idle() || control.Disabled("restart-quorum")
	removesHaltHeight := func() bool {
		return snapshot.Halted() && plan.PendingHaltHeight(w.s.Network, snapshot, w.s.Wanted).Removes()
	}
	var chosen []census.Validator
	var refusal error
	switch {
	case len(remaining) == 0:
		w.batch = nil
		return step.DoneUnless(w.checkAllSigning(snapshot)), nil
	case w.templateChanged(snapshot):
		return step.Outcome{}, w.refuseTemplate(ctx)
	case w.halted && w.s.Common.Resume && !removesHaltHeight():
		return step.Outcome{}, fault.New(fault.Refused, "the chain is halted at height %d, so the roll is not continued", snapshot.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	case w.halted:
		chosen, refusal = w.chooseWhileHalted(snapshot, remaining)
	case !chainAdvances:
		return step.Waitingf("a block after height %d", snapshot.Height), nil
	default:
		chosen, refusal = w.choose(ctx, snapshot, remaining)
	}
	if err := w.refuseScaledAway(snapshot); err != nil && refusal != nil {
		return step.Outcome{}, err
	}
	return w.admit(ctx, pulse, snapshot, chosen, refusal)
}

// checkMayContinue ends the roll if a validator was jailed, a restarted pod has failed, or a halt height is at risk.
func (r *roller) refuseToContinue(ctx context.Context, snapshot *census.Census) error {
	err := r.refuseJailed(snapshot)
	if err == nil && r.hasTimeForTrials(snapshot) {
		err = r.gate.RecheckTrials(ctx, snapshot)
	}
	if err == nil {
		err = r.refuseUnconfirmed(ctx, snapshot)
	}
	if err != nil {
		return err
	}
	return r.refuseTooSlow(ctx, snapshot)
}

// hasTimeForTrials reports whether the roll can wait for trials: the chain is not halted, and no halt height is pending.
func (r *roller) hasTimeForTrials(snapshot *census.Census) bool {
	return !r.halted && !snapshot.Halted() && plan.PendingHaltHeight(r.s.Network, snapshot, r.s.Wanted).Empty()
}

// setBatch sets the batch to the chosen validators, or to a node that needs a redial first. refusal is the reason why
// no validator was chosen, if any.
func (w *batchWait) admit(
	ctx context.Context, pulse *step.Pulse, snapshot *census.Census, chosen []census.Validator, refusal error,
) (_ step.Outcome, err error) {
	if validator := w.mayResume(snapshot, chosen); validator != nil && !pulse.Idle() {
		return step.Waiting(snapshot.Title(validator.Ordinal) + " to sign again after the previous restart").WithProgress(true), nil
	}
	dependent := plan.Redial(w.s.Network, snapshot, refusal, w.redialed, w.maxRedials(snapshot))
	w.redials = dependent != nil
	switch {
	case w.redials && restart.FreshAddresses(snapshot.Units, w.s.Now(), dependent.Ordinal):
		waitingFor := "DNS caches to expire, before " + snapshot.Title(dependent.Ordinal) + " is restarted to connect to more peers"
		return step.Waiting(waitingFor).WithProgress(true), nil
	case w.redials:
		chosen, refusal = []census.Validator{*dependent}, nil
		w.batch, err = w.keepRevision(ctx, snapshot, *dependent)
	case refusal != nil:
		return step.DoneUnless(refusal), nil
	default:
		w.batch, err = w.transitions(ctx, snapshot, chosen)
	}
	if err != nil {
		return step.Outcome{}, err
	}
	w.nodes = chosen
	for _, validator := range chosen {
		if refusal == nil && !w.halted {
			refusal = w.gate.CheckJailRisk(ctx, snapshot, validator, w.batch[validator.Ordinal])
		}
	}
	return step.DoneUnless(refusal), nil
}

// planNewlyFailed returns transitions for the roll's remaining validators whose pods have become unready. On a halted
// chain, they are added to the batch in progress.
func (r *roller) planNewlyFailed(ctx context.Context) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	snapshot, err := r.gate.Census(ctx)
	if fault.Is(err, fault.Transient) {
		return batch, nil // the caller polls again
	}
	if err != nil || snapshot.Units.Unobserved() || r.templateChanged(snapshot) {
		return batch, err
	}
	remaining := slices.DeleteFunc(r.Left(snapshot), func(ordinal int) bool { return r.restartCount[ordinal] > 0 })
	chosen, _ := plan.RestartsWhileHalted(snapshot, remaining) // its only error means that the batch is empty
	batch, err = r.transitions(ctx, snapshot, chosen)
	for ordinal := range batch {
		r.restartCount[ordinal]++
	}
	return batch, err
}

// chooseBatch returns the next batch on a running chain.
func (r *roller) choose(ctx context.Context, snapshot *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	if atOnce := r.pace.Size(snapshot, remaining); atOnce > 1 && plan.NeedsZones(r.s.Network, atOnce) {
		r.s.ReadZones(ctx, snapshot)
	}
	batch, waitFor, err := r.pace.Next(r.s.Network, snapshot.Confirmed(), r.Rolling, remaining)
	if waitFor != "" {
		return nil, fault.New(fault.Refused, "no validator was restarted: timed out waiting for %s", waitFor).
			Hint("find the cause with %s; to restart the unavailable validator, run: %s", remedy.Status(), remedy.Roll("NAME"))
	}
	return batch, err
}

// chooseWhileHalted returns the next batch on a halted chain. It returns an error if all candidates are still starting.
// Those nodes may end the halt by themselves, and the roll can then run with all its checks.
func (r *roller) chooseWhileHalted(snapshot *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	if len(r.restartCount) > 0 { // the chain halted during this roll, which does not justify giving all sentries an untested template
		remaining = roster.WithoutFollowers(remaining)
	}
	batch, err := plan.RestartsWhileHalted(snapshot, remaining)
	failing := func(validator census.Validator) bool {
		return !gate.Returning(snapshot, validator.Pod, plan.RestartTime(r.s.Network))
	}
	if err != nil || slices.ContainsFunc(batch, failing) {
		return batch, err
	}
	return nil, fault.New(fault.Refused, "the chain is halted at height %d, and %s is still starting", snapshot.Height,
		snapshot.Title(batch[0].Ordinal)).
		Hint("follow the start with %s, then %s", remedy.Status(), remedy.CommandAgain)
}

// planTransitions plans the restart of each chosen validator.
func (r *roller) transitions(
	ctx context.Context, snapshot *census.Census, chosen []census.Validator,
) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	for _, validator := range chosen {
		if r.restartCount[validator.Ordinal] >= maxRestarts {
			return nil, fault.New(fault.Refused,
				"%s was recreated without the current pod template %d times: %s resets the StatefulSet's update strategy",
				snapshot.Title(validator.Ordinal), maxRestarts, snapshot.Units.Each[validator.Ordinal].OtherWriter()).
				Hint("set this in its manifest: updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}; if a GitOps tool self-heals, %s; then run: %s",
					hazard.SelfHealAdvice, remedy.Roll())
		}
		record, err := gate.PlanRestart(ctx, r.s, snapshot, validator,
			gate.Intent{Fresh: r.Fresh && r.Ordinals.Has(validator.Ordinal), NoRollback: r.NoRollback})
		if err == nil && r.hasTimeForTrials(snapshot) {
			err = r.pace.setTrial(ctx, snapshot, validator, record)
		}
		if err != nil {
			return nil, err
		}
		batch[validator.Ordinal] = record
		record.Pause = r.AllowPause && !r.halted && len(plan.Indispensable(snapshot, roster.Ordinals{validator.Ordinal})) > 0
		if name := r.s.Order.Name(validator.Ordinal); validator.Record.Status == chain.Jailed && !slices.Contains(r.jailed, name) {
			r.jailed = append(r.jailed, name)
		}
	}
	return batch, nil
}

// checkAllSigning fails a roll that has restarted every validator if a validator is not signing.
func (r *roller) checkAllSigning(snapshot *census.Census) error {
	switch firstNotSigning := r.firstNotSigning(snapshot); {
	case firstNotSigning != "" && r.halted:
		return fault.New(fault.TimedOut, "the chain is halted at height %d", snapshot.Height).Hint("find the cause with: %s", remedy.Doctor())
	case firstNotSigning != "":
		return fault.New(fault.TimedOut, "%s stopped signing after other validators were restarted", firstNotSigning).
			Hint("%s; to restart it, run: %s", remedy.FixNode.As("check its node's log for peer connections"), remedy.Roll("NAME"))
	}
	return nil
}
