package restart

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file waits for the "proof" of a batch of restarts. A validator is proven when its new pod is ready and synced,
// and has signed new blocks. A pod with a new template must then also stay ready for a trial period. Until then, the
// ValidatorNetwork's status records the restart as a transition. A census is a snapshot of the pods and the chain.

// ProofOptions adapt a proof to a batch that began on a halted chain.
type ProofOptions struct {
	// MoreRestarts adds restarts to the batch while the chain is halted.
	More MoreRestarts
	// Abort, if set, replaces the default rules for when to give up on a halted chain. It is called on each poll, and
	// its error ends the wait.
	Abort func(context.Context, Poll) error
}

// PollState is the state of the unproven validators at one poll.
type Poll struct {
	Pulse    *step.Pulse // tracks whether the chain produces blocks
	Trouble  string      // why their pods do not run; empty if no cause is known
	Starting bool        // at least one pod shows no error
	Busy     bool        // a node makes progress, or is being reconnected
	Blind    bool        // the chain is halted, or no node reports its state
}

// prover holds the state of one call of Prove.
type prover struct {
	*Runner
	*gate.Proof
	all      roster.Ordinals // the batch, and other validators that got its template by accident
	left     roster.Ordinals // not proven yet
	rejected error           // a node refused its changed settings
	stuck    time.Time       // since when a pod has been failing while no block is produced
	jailed   bool            // every unproven validator was jailed before its restart
	blind    bool            // at the last poll, the chain was halted or no node reported its state
	busy     bool            // at the last poll, a node made progress or was being reconnected
	paused   bool            // at the last poll, the batch was the only reason for missing blocks
	tried    roster.Ordinals // nodes that have signed, but must still stay ready for their trial period
	trialEnd time.Time
	options  ProofOptions
	starts   *gate.Starts
	halt     haltWatch
}

// Prove waits until the validators' new pods sign. It returns the validators that are proven, those that are not,
// and the cause. Both lists may include validators that got the new template by accident (see RecordBystanders). An error
// is also returned if a node is proven, but has fallen back to its previous settings.
func (r *Runner) Prove(ctx context.Context, ordinals roster.Ordinals, options ProofOptions) (proven, unproven roster.Ordinals, err error) {
	p := &prover{Runner: r, Proof: gate.NewProof(r.s, r.Patience), all: ordinals, left: ordinals, options: options}
	p.starts = r.NewStarts(p.Proof)
	limit := step.Limit{Blocks: int64(3 * p.Blocks), Floor: r.StartLimit()}
	waitingFor := "restarted validators to sign again"
	if len(roster.WithoutFollowers(ordinals)) == 0 {
		waitingFor = "restarted followers to follow the chain"
	}
	err = r.Await(ctx, waitingFor, limit, r.Patience.ReadyPoll, p.poll)
	switch unexplained := step.Expired(err, waitingFor) && p.troubles() == ""; {
	case unexplained && p.blind && !p.paused:
		err = p.halt.explain(fault.New(fault.TimedOut, "%w: %w", ErrInconclusive, err))
	case unexplained && p.jailed:
		err = fault.New(fault.TimedOut, "%w: %w", errSyncing, err)
	case err == nil:
		return p.all, nil, p.rejected
	}
	return p.all.Without(p.left), p.left, r.s.AskForSigners(err, p.left)
}

func (p *prover) poll(ctx context.Context, pulse *step.Pulse, effects *gate.Effects) (_ step.Outcome, err error) {
	if p.options.More != nil && pulse.HaltSuspected() {
		if err := p.findMore(ctx, effects); err != nil {
			return step.Failed(err), nil
		}
		if effects.Enlarge != nil {
			return step.Waiting("the restart of further validators"), nil
		}
	}
	snapshot, censusErr := p.Census(ctx, p.left...)
	var units *workload.Units
	switch {
	case censusErr == nil:
		units = snapshot.Units
	case !fault.Is(censusErr, fault.Transient):
		return step.Outcome{}, censusErr
	default: // the pods may show why no node responds
		if units, err = p.s.Workload.List(ctx); err != nil {
			return step.Outcome{}, err
		}
	}
	effects.HeldBack = units
	p.blind, p.paused = censusErr != nil || pulse.HaltSuspected(), p.causesPause(units, p.left)
	if podOutcome, err := p.checkPods(ctx, units); err != nil || podOutcome.Ends() {
		return podOutcome, err
	}
	startOutcome, err := p.followStarts(ctx, pulse, snapshot, units, effects)
	if err != nil || startOutcome.Ends() {
		return startOutcome, err
	}
	if failure := p.whileHalted(ctx, pulse); failure != nil {
		return step.Failed(failure), nil
	}
	if snapshot == nil {
		if cause := cmp.Or(p.troubles(), startOutcome.Waiting); cause != "" {
			return step.Waiting(cause).WithProgress(startOutcome.Progress), nil
		}
		return step.Outcome{Progress: startOutcome.Progress}, censusErr
	}
	signatureOutcome, err := p.checkSignatures(ctx, snapshot)
	if startOutcome.Waiting != "" {
		signatureOutcome.Waiting += "; " + startOutcome.Waiting
	}
	return signatureOutcome.WithProgress(startOutcome.Progress), err
}

// checkStartProgress reports the progress of nodes that are starting, finds nodes that have no peers or are stuck in a
// consensus round, and diagnoses a halt. snapshot is nil if no node responded.
func (p *prover) followStarts(
	ctx context.Context, pulse *step.Pulse, snapshot *census.Census, units *workload.Units, effects *gate.Effects,
) (outcome step.Outcome, _ error) {
	started := slices.DeleteFunc(slices.Clone(p.left), func(o int) bool { return gate.Untouched(units.Each[o], p.Pending(o)) })
	nodes := p.NodesOf(ctx, snapshot, started)
	if err := p.Baselines.CompareData(ctx, units, nodes, started); err != nil {
		return p.Baselines.Outcome(err)
	}
	inTrialPeriod := time.Now().Before(p.trialEnd) || p.Samples(p.left)
	starting := p.starts.Progress(units, nodes, started) && !p.jailed
	progress := starting || inTrialPeriod && !p.blind
	allResponding := len(nodes) == len(p.left)
	p.links.active = false
	if halted := pulse.HaltSuspected() || snapshot == nil; halted || allResponding {
		outcome.Waiting = p.Reconnect(ctx, units, p.left, halted, effects)
	}
	p.busy = progress || p.links.active
	// If the batch itself halts the chain, a node that has responded once keeps counting as responding. Otherwise each
	// failed query would reset the timeout, and the restart would never be rolled back.
	allResponding = allResponding || p.paused && p.starts.Responded(units, p.left)
	diagnosis, idle := p.halt.follow(ctx, p.Runner, pulse.HaltSuspected(), !allResponding || p.busy)
	switch {
	case p.findStuck(ctx, units, effects):
		p.busy, p.halt.idle = true, time.Now()
	case p.options.Abort != nil:
	case p.paused && idle > p.pauseTimeout():
		outcome.Failure = fault.New(fault.TimedOut, "the node of %s responds, but blocks did not resume within %s", p.Names(p.left),
			p.pauseTimeout())
	case !p.paused && idle > haltTimeout:
		outcome.Failure = p.halt.explain(fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive))
	}
	outcome.Waiting = cmp.Or(outcome.Waiting, diagnosis)
	return outcome.WithProgress(p.busy), nil
}

// checkSignatures removes the proven validators from unprovenNodes, and returns what the other validators still have to
// do.
func (p *prover) checkSignatures(ctx context.Context, snapshot *census.Census) (step.Outcome, error) {
	units := snapshot.Units
	bystanders, err := p.ExtendTrial(ctx, snapshot, p.left)
	if err != nil {
		return step.Outcome{}, err
	}
	p.all, p.left = p.all.And(bystanders), p.left.And(bystanders)
	p.Observe(ctx, snapshot, p.left, p.Pending)
	var waitingFor []string
	p.jailed = true
	for _, ordinal := range p.left {
		record, validator := p.Pending(ordinal), snapshot.Get(ordinal)
		remainingStep := p.Missing(snapshot, ordinal, record.Pod, 0)
		scaledDown := !units.Each[ordinal].Asked && units.Each[ordinal].Pod == nil
		if scaledDown && (validator == nil || validator.Member == nil || snapshot.Redundant(*validator)) {
			remainingStep = "" // the validator was removed meanwhile
		}
		nodeOutcome, err := p.judge(ctx, snapshot, ordinal, remainingStep)
		if err != nil || nodeOutcome.Failure != nil {
			return nodeOutcome, err
		}
		if nodeOutcome.Done {
			p.NoteOutage(snapshot, validator, record)
			p.noteSigned(validator)
			p.left = p.left.Without(roster.Ordinals{ordinal})
			continue
		}
		if failure := p.Overtaken(ctx, snapshot, ordinal); failure != nil {
			return step.Failed(failure), nil
		}
		if err := p.setLateDeadline(ctx, snapshot, validator, record); err != nil {
			return step.Outcome{}, err
		}
		waitingFor = append(waitingFor, snapshot.Title(ordinal)+" "+nodeOutcome.Waiting)
		p.jailed = p.jailed && record.JailHeight == 0 &&
			validator != nil && validator.Record.Status == chain.Jailed
	}
	return step.DoneIf(len(p.left) == 0, fault.Several(waitingFor)), nil
}

// evaluateNode decides whether a node is proven, has failed, or needs more time. remainingStep describes what the node
// still has to do, and is empty once the node signs.
func (p *prover) judge(ctx context.Context, snapshot *census.Census, ordinal int, remainingStep string) (_ step.Outcome, err error) {
	record := p.Pending(ordinal)
	if failure := cmp.Or(p.verdict(snapshot, snapshot.Get(ordinal), record, remainingStep),
		p.checkProcess(ctx, snapshot, ordinal, record), p.SignsTooFew(snapshot, ordinal)); failure != nil {
		return step.Failed(failure), nil
	}
	remainingStep, err = p.followTrial(ctx, snapshot, ordinal, remainingStep)
	if err != nil || remainingStep != "" {
		return step.Waiting(remainingStep), err
	}
	if imageChange := gate.MovedTag(record, snapshot.Units.Each[ordinal].Pod); imageChange != "" {
		imageChange = snapshot.Title(ordinal) + " runs another image than before its restart: " + imageChange
		p.s.Log.Warn(imageChange)
		p.s.Event(ctx, network.Warning, v1alpha1.EventImageChanged, imageChange)
	}
	if err := p.Baselines.CompareChain(ctx, snapshot, ordinal); err != nil {
		return p.Baselines.Outcome(err)
	}
	return step.Done(), nil
}

// extendBatch extends the batch with further validators that must restart before the halted chain can resume.
func (p *prover) findMore(ctx context.Context, effects *gate.Effects) error {
	batch, err := p.options.More(ctx)
	if err == nil && len(batch) > 0 {
		effects.Enlarge = func(ctx context.Context) error {
			const chainHalted = true
			added, _, err := p.replacePods(ctx, batch, chainHalted)
			p.all, p.left = p.all.And(added), p.left.And(added)
			return err
		}
	}
	return err
}

// checkWaitingCanHelp returns an error if waiting longer for a validator would do harm or cannot help.
func (r *Runner) verdict(snapshot *census.Census, validator *census.Validator, record *v1alpha1.Transition, remainingStep string) error {
	if validator == nil {
		return nil
	}
	title, replaced := snapshot.Title(validator.Ordinal), validator.Pod != nil && string(validator.Pod.UID) != record.Pod
	switch {
	case replaced && record.ToKey != "" && validator.Node != nil && !validator.Node.Runs(record.ToKey):
		return fault.New(fault.TimedOut, "the new pod of %s runs with consensus key %s instead of %s", title, validator.Node.Address, record.ToKey)
	case transition.TriesRevision(record) && record.JailHeight > 0 && validator.Record.Status == chain.Jailed:
		return fault.New(fault.TimedOut, "the chain has jailed %s", title)
	case remainingStep != "" && r.JailIsNear(snapshot, validator, record):
		return r.jailDeadlineError(snapshot, validator, record, remainingStep)
	}
	return nil
}

// checkPods verifies the new pods' revisions, and ends the wait if a pod cannot start.
func (p *prover) checkPods(ctx context.Context, units *workload.Units) (step.Outcome, error) {
	p.unscheduled = slices.DeleteFunc(slices.Clone(p.left), func(ordinal int) bool {
		return !workload.Unscheduled(units.Each[ordinal].Pod)
	})
	if err := p.lostPods(units); err != nil {
		return step.Failed(fault.New(fault.TimedOut, "%w: %w", ErrLostNode, err)), nil
	}
	for _, ordinal := range p.left {
		record, unit := p.Pending(ordinal), units.Each[ordinal]
		if unit.Pod == nil || string(unit.Pod.UID) == record.Pod {
			continue
		}
		if err := gate.RejectedSettings(units, ordinal); err != nil && transition.Of(record).Trial {
			p.rejected = err
		}
		switch {
		case unit.Revision == record.ToRevision:
		case transition.Of(record).Returns:
			return step.Failed(errWrongRevision), nil
		default:
			// Another client has changed the template or the update strategy, so the pod has an unexpected revision.
			// Prove or roll back the revision that actually runs. The caller checks afterwards whether the pod has the
			// intended template.
			if err := p.Edit(ctx, roster.Ordinals{ordinal}, func(record *v1alpha1.Transition) { record.ToRevision = unit.Revision }); err != nil {
				return step.Outcome{}, err
			}
			if failure := p.refuseEarlyImage(ordinal, unit); failure != nil {
				return step.Failed(failure), nil
			}
		}
		if p.needsUpgrade(record, unit) {
			return step.Failed(fault.New(fault.TimedOut, "%w: %s has halted for an upgrade", ErrInconclusive, units.Order.Title(ordinal)).
				Hint("%s", p.upgradeHint(unit))), nil
		}
		if p.keyless(ctx, ordinal, unit.Pod) {
			return step.Failed(fault.New(fault.TimedOut, "the new pod of %s cannot sign", units.Order.Title(ordinal)).Wrap(errKeyless)), nil
		}
	}
	return step.Failed(cmp.Or(p.Watch(ctx, units, p.left), p.checkCrashes(ctx, units))), nil
}

// needsUpgrade reports whether a new pod cannot continue without a chain upgrade. The upgrade needs this run's lock.
func (p *prover) needsUpgrade(record *v1alpha1.Transition, unit workload.Unit) bool {
	kind := transition.Of(record)
	return kind.RestartsOnly() && p.awaitsUpgrade(unit.Pod) || !kind.AtHalt && p.lagsBehindUpgrade(unit)
}

// checkKubernetesNodesReachable returns an error if a pod is on an unreachable Kubernetes node. During a recovery of a
// halted chain, it returns nil as long as the other validators have a quorum. The wait then continues, because those
// validators can resume the chain, and may need to be reconnected first.
func (p *prover) lostPods(units *workload.Units) (firstErr error) {
	var lost roster.Ordinals
	for _, o := range p.left {
		if err := restartcheck.Unreachable(units.Each[o].Pod, p.s.Now()); err != nil {
			lost, firstErr = append(lost, o), cmp.Or(firstErr, err)
		}
	}
	if p.options.Abort != nil && len(lost) < len(p.left) && !plan.HoldAThird(p.s.Network, lost, p.all) {
		return nil
	}
	return firstErr
}

// lacksPrivateKey reports whether the new pod of a restart or a rotation lacks the intended private key.
func (p *prover) keyless(ctx context.Context, ordinal int, pod *corev1.Pod) bool {
	record := p.Pending(ordinal)
	restartOrRotation := transition.Of(record).RestartsOnly() || record.Kind == v1alpha1.TransitionRotate
	needsPrivateKey := record.ToKey != "" && !record.RemoteSigner
	if !restartOrRotation || !needsPrivateKey || workload.Ready(pod) {
		return false
	}
	// If the pod does not log its key, the pod may have loaded the key before a user removed it from the Secret. Do not
	// fail such a pod, because a rollback would delete the only copy of the key.
	if transition.Revertible(record) && !gate.ReportsKey(pod) {
		return false
	}
	lacks, err := gate.LacksPrivateKey(ctx, p.s, ordinal, pod)
	return err == nil && lacks
}

// checkWaitOnHaltedChain returns an error if the wait must end on a halted chain, where a deadline in blocks would
// never pass.
func (p *prover) whileHalted(ctx context.Context, pulse *step.Pulse) error {
	podErrors := p.troubles()
	if p.options.Abort != nil {
		starting := slices.ContainsFunc(p.left, func(o int) bool { return p.Trouble(o) == "" })
		return p.options.Abort(ctx, Poll{Pulse: pulse, Trouble: podErrors, Starting: starting, Busy: p.busy,
			Blind: p.blind})
	}
	switch {
	case !p.blind || podErrors == "":
		p.stuck = time.Time{}
		if podErrors != "" || p.paused {
			return nil
		}
		inheritedAtHalt := p.Inherited && pulse.HaltSuspected() && !p.mayEndHalt()
		if inheritedAtHalt || p.UpgradeWaits(ctx, pulse) {
			return fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive).Hint("find the cause with: %s", remedy.Doctor())
		}
	case p.stuck.IsZero():
		p.stuck = time.Now()
	// The halt may not be observable: after a restart that began on a halted chain, or that halts it, no node may
	// respond.
	case time.Since(p.stuck) > p.Patience.TroubleAfter &&
		(pulse.HaltSuspected() || p.options.More != nil || p.paused || p.UpgradeWaits(ctx, pulse)):
		return fault.New(fault.TimedOut, "%s", podErrors)
	}
	return nil
}

// mayEndHalt reports whether the run is reconnecting a node, may restart a stuck one, or waits for a rollback to start.
func (p *prover) mayEndHalt() bool {
	rollsBack := slices.ContainsFunc(p.left, func(o int) bool { return transition.Of(p.Pending(o)).Returns })
	return p.links.active || len(p.halt.suspects()) > 0 || rollsBack && p.busy
}

func (p *prover) troubles() string {
	var podErrors []string
	for _, o := range p.left {
		if podError := p.Trouble(o); podError != "" {
			podErrors = append(podErrors, podError)
		}
	}
	return fault.Several(podErrors)
}

// checkCrashes returns an error if a restarted pod keeps crashing. A pod that was rolled back gets no grace period,
// because the validator has already been down while the failed template was tried.
func (p *prover) checkCrashes(ctx context.Context, units *workload.Units) error {
	for _, ordinal := range p.left {
		record, timeout := p.Pending(ordinal), p.Patience.TroubleAfter
		if !transition.Of(record).RestartsOnly() || gate.Untouched(units.Each[ordinal], record) || p.blind {
			continue
		}
		if transition.Of(record).Returns {
			timeout = 0
		}
		if err := p.KeepsCrashing(ctx, units.Each[ordinal].Pod, timeout); err != nil {
			return err
		}
	}
	return nil
}
