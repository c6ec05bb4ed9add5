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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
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
	// AtOnce is how many validators may restart together.
	AtOnce operation.RestartLimit
	// UnavailableWait is how long to wait for an unavailable validator before a restart is refused.
	UnavailableWait step.WaitLimit
}

// Run restarts the validators of a plan.
func Run(ctx context.Context, session *step.Session, runner *restart.Runner, rolling plan.RollingRestart, limits Limits) (step.Result, error) {
	if rolling.IsIdle {
		return step.Result{Message: "no node is outdated", Outputs: map[string]string{"restarted": "0"}}, nil
	}
	r := roller{
		session: session, limits: limits, runner: runner, RollingRestart: rolling, pacer: newPacer(ctx, session, limits.AtOnce),
		restartCount: map[int]int{}, redialCount: map[int]int{}, haltHeightConfirmed: map[types.UID]bool{},
		initialHaltHeight: plan.NextHaltHeight(session.Network, session.Network.Status.Height),
	}
	return r.run(ctx)
}

// Result returns the step result that reports how many nodes were restarted and sign again.
func Result(restarted int, runner *restart.Runner) step.Result {
	noun := "validator"
	if runner.LastCensus != nil && len(runner.LastCensus.AuxiliaryNodes) > 0 {
		noun = "node"
	}
	message := fmt.Sprintf("%s restarted and signing again; longest gap between blocks %s",
		plan.CountNoun(restarted, noun), runner.LongestBlockGap.Round(100*time.Millisecond))
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}
}

// roller restarts the validators of one plan.
type roller struct {
	session *step.Session
	limits  Limits
	runner  *restart.Runner
	pacer   *pacer
	plan.RollingRestart
	restartCount map[int]int     // how often this run has restarted each validator, by ordinal
	redialCount  map[int]int     // how often this run has restarted each validator only to make it dial its peers, by ordinal
	seenSigning  roster.Ordinals // the validators that this run has seen sign
	jailedNames  []string        // restarted validators that cannot sign until they are unjailed
	imagesPulled bool            // the images were pulled in advance
	chainHalted  bool            // the last poll found the chain halted, or suspected a halt

	haltHeightConfirmed map[types.UID]bool // the pods whose node has confirmed its halt height
	newlyOutdated       roster.Ordinals    // the nodes outside the plan that lacked the template at the last poll
	initialHaltHeight   int64              // the next halt height of spec.upgrades when the roll began, or 0
	pace                pace               // shows whether the halt height can reach every node in time
}

func (r *roller) run(ctx context.Context) (step.Result, error) {
	if _, err := r.runner.PauseRollouts(ctx); err != nil {
		return step.Result{}, err
	}
	warnings := settingsWarnings{}
	for {
		batch, nodes, err := r.awaitNextBatch(ctx)
		if errors.Is(err, errRedialFirst) {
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
		if !r.chainHalted {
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
		if r.chainHalted {
			moreRestarts = r.planNewlyFailed
		}
		skipped, err := r.runner.Restart(ctx, batch, moreRestarts)
		if err != nil {
			return step.Result{}, err
		}
		for _, ordinal := range skipped {
			r.restartCount[ordinal]--
			if r.restartCount[ordinal] == 0 {
				delete(r.restartCount, ordinal)
			}
		}
		warnings.logUnknownSettings(ctx, r.session, r.runner.LastCensus.NodeStates, batch)
		restarted := slices.DeleteFunc(nodes, func(validator census.Validator) bool { return skipped.Has(validator.Ordinal) })
		r.pacer.recordSuccess(restarted)
		r.pace.record(restarted, r.runner.LastCensus.Height)
	}
	if err := r.runner.KeepRevisionsOnEviction(ctx); err != nil {
		return r.result(), err
	}
	if r.OmitsFollowers && isUserRollOfAllNodes(r.session) {
		return r.result(), fault.New(fault.TimedOut, "the other nodes have the change, but the plan has left out a follower").
			WithAdvice("follow the plan's warning, or try that follower alone: %s", remedy.RollOutdated())
	}
	return r.result(), requireNoOutdatedPod(r.session, r.runner.LastCensus)
}

// requireNoOutdatedPod returns an error if a user has rolled the whole network, and an unstaked pod still has the
// binary from before a chain upgrade, which a roll does not replace. The check runs after the restarts instead of
// preventing them, because the other pods may need the new template urgently. A run of the periodic reconciliation
// skips the check, because the reconciliation reports outdated pods itself.
func requireNoOutdatedPod(session *step.Session, snapshot *census.Census) error {
	if !isUserRollOfAllNodes(session) {
		return nil
	}
	return plan.CheckNoPreUpgradePod(session.Network, snapshot.NodeStates)
}

// isUserRollOfAllNodes reports whether a user has started this run as a roll without names. Its success means that
// every pod has the template.
func isUserRollOfAllNodes(session *step.Session) bool {
	return session.Common.Operation == operation.Roll && len(session.Common.Names) == 0 && !session.Common.Resume && !session.IsStartedByReconcile()
}

func (r *roller) result() step.Result {
	restarted := len(r.restartCount)
	res := Result(restarted, r.runner)
	if slices.ContainsFunc(r.Ordinals, roster.IsFollower) {
		res.Message = fmt.Sprintf("%s restarted and working again; longest gap between blocks %s",
			plan.CountNoun(restarted, "node"), r.runner.LongestBlockGap.Round(100*time.Millisecond))
	}
	if len(r.jailedNames) > 0 {
		res.Message = fmt.Sprintf("%s restarted; synced, but still jailed: %s", plan.CountNoun(restarted, "validator"), fault.JoinNames(r.jailedNames))
	}
	return res
}

// maxRestarts is the maximum number of times that one run restarts a validator.
const maxRestarts = 3

// signatureEvidenceLifetime is how long the signatures that verified the previous batch count as evidence that the
// chain is running. The evidence expires, because a redial may take place between that verification and the next batch.
const signatureEvidenceLifetime = 5 * time.Second

// awaitNextBatch waits until a batch of validators may be restarted, and returns their transitions and nodes. The batch is
// empty when the roll is complete.
func (r *roller) awaitNextBatch(ctx context.Context) (batch map[int]*v1alpha1.Transition, nodes []census.Validator, err error) {
	wait := &batchWait{roller: r, justSawBlocks: len(r.restartCount) > 0 && time.Since(r.runner.LastCensus.TakenAt) < signatureEvidenceLifetime}
	if r.runner.LastCensus == nil {
		wait.startHeight = r.session.RecentHeight(time.Now())
	}
	err = r.session.WaitOnBlocks(ctx, "the next restart", r.limits.UnavailableWait, time.Second, wait.poll)
	if err == nil && wait.isRedial {
		err = errRedialFirst
	}
	return wait.batch, wait.nodes, err
}

// batchWait holds the state of the wait for the next batch.
type batchWait struct {
	*roller
	startHeight int64 // a block above this height shows that the chain runs; from the plan or the first poll
	haltHeight  int64 // the last height at which the wait has found the chain halted
	batch       map[int]*v1alpha1.Transition
	nodes       []census.Validator // the nodes of the batch
	isRedial    bool               // the batch is a redial
	// justSawBlocks is true if the verification of the previous batch has just seen new blocks.
	justSawBlocks bool
}

func (w *batchWait) takeCensus(ctx context.Context) (*census.Census, error) {
	if w.justSawBlocks && w.startHeight == 0 {
		return w.runner.ReuseOrTakeCensusWithPeers(ctx)
	}
	return w.runner.TakeCensusWithPeers(ctx)
}

func (w *batchWait) poll(ctx context.Context, monitor *step.BlockMonitor) (_ step.PollResult, err error) {
	snapshot, err := w.takeCensus(ctx)
	if err != nil {
		return step.PollResult{}, err
	}
	if snapshot.NodeStates.HasUnobservedChange() {
		return step.Waiting("the StatefulSet controller"), nil
	}
	w.recordSigningValidators(snapshot)
	if err := w.checkMayContinue(ctx, snapshot); err != nil {
		return step.PollResult{}, err
	}
	if w.startHeight == 0 {
		w.startHeight = snapshot.Height
	}
	remaining := w.nodesToRestart(snapshot)
	w.chainHalted = snapshot.IsHalted() || monitor.IsHaltSuspected()
	if w.chainHalted {
		w.haltHeight = snapshot.Height
	}
	// A restart is allowed only if the latest blocks show that enough other validators sign. If the chain has just
	// halted, those blocks are out of date. So first require evidence that the chain still advances. An idle chain is
	// exempt, because it produces blocks only for transactions.
	chainAdvances := w.justSawBlocks || snapshot.Height > w.startHeight ||
		monitor.IsIdle() || guardswitch.DisabledByTest("restart-quorum")
	removesHaltHeight := func() bool {
		return snapshot.IsHalted() && plan.PendingHaltHeight(w.session.Network, snapshot, w.session.DesiredValidators).IsRemoval()
	}
	var chosen []census.Validator
	var refusal error
	switch {
	case len(remaining) == 0:
		w.batch = nil
		return step.DoneIfNil(w.checkAllSigning(snapshot)), nil
	case w.hasTemplateChanged(snapshot):
		return step.PollResult{}, w.describeTemplateChange(ctx)
	case w.chainHalted && w.session.Common.Resume && !removesHaltHeight():
		return step.PollResult{}, fault.New(fault.Refused, "the chain is halted at height %d, so the roll is not continued", snapshot.Height).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	case w.chainHalted:
		chosen, refusal = w.chooseWhileHalted(snapshot, remaining)
	case !chainAdvances:
		return step.Waitingf("a block after height %d", snapshot.Height), nil
	default:
		chosen, refusal = w.chooseBatch(ctx, snapshot, remaining)
	}
	if err := w.requireNoneScaledDown(snapshot); err != nil && refusal != nil {
		return step.PollResult{}, err
	}
	return w.setBatch(ctx, monitor, snapshot, chosen, refusal)
}

// nodesToRestart returns the nodes that the roll has yet to restart. A pod outside the plan may have lost the new pod
// template since, for example by an eviction. Such pods come last, so that they cannot hold up the planned restarts.
func (r *roller) nodesToRestart(snapshot *census.Census) roster.Ordinals {
	r.newlyOutdated = nil
	if remaining := r.RemainingNodes(snapshot).Union(r.stoppedSigning(snapshot)); len(remaining) > 0 {
		return remaining
	}
	r.newlyOutdated = r.findNewlyOutdated(snapshot)
	return r.newlyOutdated
}

// checkMayContinue ends the roll if a validator was jailed, a restarted pod has failed, or a halt height is at risk.
func (r *roller) checkMayContinue(ctx context.Context, snapshot *census.Census) error {
	err := r.requireNoneJailed(snapshot)
	if err == nil && r.hasTimeForTrials(snapshot) {
		err = r.runner.RecheckTrials(ctx, snapshot)
	}
	if err == nil {
		err = r.checkHaltHeightNotWithdrawn(snapshot)
	}
	if err == nil {
		err = r.requireHaltHeightConfirmed(ctx, snapshot)
	}
	if err != nil {
		return err
	}
	return r.checkHaltHeightCanBeSetInTime(ctx, snapshot)
}

// hasTimeForTrials reports whether the roll can wait for trials, the periods for which pods with a new template must
// stay ready. It can if the chain is not halted, and no halt height has to be set or removed.
func (r *roller) hasTimeForTrials(snapshot *census.Census) bool {
	return !r.chainHalted && !snapshot.IsHalted() && plan.PendingHaltHeight(r.session.Network, snapshot, r.session.DesiredValidators).Empty()
}

// setBatch sets the batch to the chosen validators, or to a node that needs a redial first. refusal is the reason why
// no validator was chosen, if any.
func (w *batchWait) setBatch(
	ctx context.Context, monitor *step.BlockMonitor, snapshot *census.Census, chosen []census.Validator, refusal error,
) (_ step.PollResult, err error) {
	if validator := w.findRecentlyDisconnected(snapshot, chosen); validator != nil && !monitor.IsIdle() {
		return step.Waiting(snapshot.DisplayName(validator.Ordinal) + " to sign again after the previous restart").WithProgress(true), nil
	}
	if validator := w.findPossiblyReturning(snapshot, chosen); validator != nil && !monitor.IsIdle() {
		return step.Waiting("two new commits, which show whether " + snapshot.DisplayName(validator.Ordinal) + " signs again"), nil
	}
	dependent := plan.NextRestartToReconnect(w.session.Network, snapshot, refusal, w.redialCount, w.maxRedials(snapshot))
	w.isRedial = dependent != nil
	switch {
	case w.isRedial && restart.DNSCacheMayBeStale(snapshot.NodeStates, w.session.Now(), dependent.Ordinal):
		waitingFor := "DNS caches to expire, before " + snapshot.DisplayName(dependent.Ordinal) + " is restarted to connect to more peers"
		return step.Waiting(waitingFor).WithProgress(true), nil
	case w.isRedial:
		chosen, refusal = []census.Validator{*dependent}, nil
		w.batch, err = w.planRestartWithSameRevision(ctx, snapshot, *dependent)
	case refusal != nil:
		return step.DoneIfNil(refusal), nil
	default:
		w.batch, err = w.planTransitions(ctx, snapshot, chosen)
	}
	if err != nil {
		return step.PollResult{}, err
	}
	w.nodes = chosen
	for _, validator := range chosen {
		if refusal == nil && !w.chainHalted {
			refusal = w.runner.CheckJailRisk(ctx, snapshot, validator, w.batch[validator.Ordinal])
		}
	}
	return step.DoneIfNil(refusal), nil
}

// planNewlyFailed returns transitions for the roll's remaining validators whose pods have become unready. On a halted
// chain, they are added to the batch in progress.
func (r *roller) planNewlyFailed(ctx context.Context) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	snapshot, err := r.runner.TakeCensus(ctx)
	if fault.HasCode(err, fault.Transient) {
		return batch, nil // the caller polls again
	}
	if err != nil || snapshot.NodeStates.HasUnobservedChange() || r.hasTemplateChanged(snapshot) {
		return batch, err
	}
	remaining := slices.DeleteFunc(r.RemainingNodes(snapshot), func(ordinal int) bool { return r.restartCount[ordinal] > 0 })
	chosen, _ := r.RestartsWhileHalted(snapshot, remaining) // after an error, the batch is empty
	batch, err = r.planTransitions(ctx, snapshot, chosen)
	for ordinal := range batch {
		r.restartCount[ordinal]++
	}
	return batch, err
}

// chooseBatch returns the next batch on a running chain.
func (r *roller) chooseBatch(ctx context.Context, snapshot *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	if atOnce := r.pacer.MaxBatchSize(snapshot, remaining); atOnce > 1 && plan.NeedsZones(r.session.Network, atOnce) {
		r.session.ReadZones(ctx, snapshot)
	}
	batch, waitFor, err := r.pacer.NextBatch(r.session.Network, snapshot.WithConfirmedPower(), r.RollingRestart, remaining)
	if waitFor != "" {
		return nil, fault.New(fault.Refused, "no validator was restarted: timed out waiting for %s", waitFor).
			WithAdvice("find the cause with %s; to restart the unavailable validator, run: %s", remedy.Status(), remedy.Roll("NAME"))
	}
	return batch, err
}

// chooseWhileHalted returns the next batch on a halted chain. It returns an error if all candidates are still starting.
// Those nodes may end the halt by themselves, and the roll can then run with all its checks.
func (r *roller) chooseWhileHalted(snapshot *census.Census, remaining roster.Ordinals) ([]census.Validator, error) {
	// If the chain has halted during this roll, the new template may be the cause. The followers must then not all get
	// that template at once.
	if len(r.restartCount) > 0 {
		remaining = roster.WithoutFollowers(remaining)
	}
	batch, err := r.RestartsWhileHalted(snapshot, remaining)
	isPastStartup := func(validator census.Validator) bool {
		return !gate.IsFreshlyRestarted(snapshot, validator.Pod, plan.RestartTime(r.session.Network))
	}
	if err != nil || slices.ContainsFunc(batch, isPastStartup) {
		return batch, err
	}
	return nil, fault.New(fault.Refused, "the chain is halted at height %d, and %s is still starting", snapshot.Height,
		snapshot.DisplayName(batch[0].Ordinal)).
		WithAdvice("follow the start with %s, then %s", remedy.Status(), remedy.RunCommandAgain)
}

// planTransitions plans the restart of each chosen validator.
func (r *roller) planTransitions(
	ctx context.Context, snapshot *census.Census, chosen []census.Validator,
) (map[int]*v1alpha1.Transition, error) {
	batch := map[int]*v1alpha1.Transition{}
	for _, validator := range chosen {
		if r.restartCount[validator.Ordinal] >= maxRestarts {
			return nil, fault.New(fault.Refused,
				"%s was recreated without the current pod template %d times: %s resets the StatefulSet's update strategy",
				snapshot.DisplayName(validator.Ordinal), maxRestarts, snapshot.NodeStates.ByOrdinal[validator.Ordinal].DescribeOtherWriter()).
				WithAdvice(
					"set this in its manifest: updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}; if a GitOps tool self-heals, %s; then run: %s",
					hazard.SelfHealAdvice, remedy.RollOutdated())
		}
		getsTemplate := r.DeploysTemplate && r.Ordinals.Union(r.newlyOutdated).Has(validator.Ordinal)
		record, err := gate.PlanRestart(ctx, r.session, snapshot, validator, gate.RestartOptions{UseCurrentTemplate: getsTemplate, NoRollback: r.NoRollback})
		if err == nil && r.hasTimeForTrials(snapshot) {
			err = r.pacer.setTrial(ctx, snapshot, validator, record)
		}
		if err != nil {
			return nil, err
		}
		batch[validator.Ordinal] = record
		record.Pause = r.AllowPause && r.mayPauseChain(snapshot, validator)
		if name := r.session.Layout.Name(validator.Ordinal); validator.StakingRecord.Status == chain.Jailed && !slices.Contains(r.jailedNames, name) {
			r.jailedNames = append(r.jailedNames, name)
		}
	}
	return batch, nil
}

// mayPauseChain reports whether a node's restart, or its rollback, would stop a chain that produces blocks.
func (r *roller) mayPauseChain(snapshot *census.Census, validator census.Validator) bool {
	if r.chainHalted {
		return r.TriesTemplateOnRelay(snapshot, validator)
	}
	return len(plan.NeededForQuorum(snapshot, roster.Ordinals{validator.Ordinal})) > 0
}

// checkAllSigning is called after the last restart. It returns an error if a validator is not signing.
func (r *roller) checkAllSigning(snapshot *census.Census) error {
	switch firstNotSigning := r.firstNotSigning(snapshot); {
	case firstNotSigning != "" && r.chainHalted:
		return fault.New(fault.TimedOut, "the chain is halted at height %d", snapshot.Height).WithAdvice("find the cause with: %s", remedy.Doctor())
	case firstNotSigning != "":
		return fault.New(fault.TimedOut, "%s stopped signing after other validators were restarted", firstNotSigning).
			WithAdvice("%s; to restart it, run: %s", remedy.FixNode.WithText("check its node's log for peer connections"), remedy.Roll("NAME"))
	}
	return nil
}
