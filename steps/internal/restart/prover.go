package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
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
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file waits for the "proof" of a batch of restarts. A validator is proven when its new pod is ready and synced,
// and has signed new blocks. A pod with a new template must then also stay ready for a trial period. Until then, the
// ValidatorNetwork's status records the restart as a transition.

// ProofOptions are the options of Prove. They are needed only for a batch that began on a halted chain.
type ProofOptions struct {
	// MoreRestarts adds restarts to the batch while the chain is halted.
	MoreRestarts MoreRestarts
	// Abort, if set, replaces the default rules for when to give up on a halted chain. It is called on each poll, and
	// its error ends the wait.
	Abort func(context.Context, PollState) error
}

// PollState is the state of the unproven validators at one poll.
type PollState struct {
	BlockMonitor    *step.BlockMonitor // tracks whether the chain produces blocks
	PodErrors       string             // why their pods do not run; empty if no cause is known
	AnyPodStarting  bool               // at least one pod shows no error
	MakesProgress   bool               // a node makes progress, or is being reconnected
	NoBlocksVisible bool               // the chain is halted, or no node reports its state
}

// prover holds the state of one call of Prove.
type prover struct {
	*Runner
	*gate.Verifier
	allNodes            roster.Ordinals // the batch, and other validators that got its template by accident
	unprovenNodes       roster.Ordinals // the nodes of allNodes that are not proven yet
	rejectedSettingsErr error           // set if a node has rejected its new settings, and runs with the previous settings
	finding             error           // what the last poll has found wrong with the nodes, as opposed to an error of the poll itself
	failingSince        time.Time       // since when a pod has been failing while no block is produced
	allJailedBefore     bool            // every unproven validator was jailed before its restart
	noBlocksVisible     bool            // at the last poll, the chain was halted or no node reported its state
	makesProgress       bool            // at the last poll, a node made progress or was being reconnected
	batchHaltsChain     bool            // at the last poll, only the batch could explain a halt; see isOnlyCauseOfHalt
	nodesInTrial        roster.Ordinals // nodes that have signed, but must still stay ready for their trial period
	trialEnd            time.Time       // the end of the trial period that began last
	options             ProofOptions
	starts              *gate.StartTracker
	haltMonitor         haltMonitor
	lastPods            map[int]*corev1.Pod // the pods at the last poll, by ordinal
}

// Proof is the result of Prove.
type Proof struct {
	// Proven and Unproven may include validators that got the new template by accident (see RecordBystanders).
	Proven, Unproven roster.Ordinals
	// Result is what the wait has shown about the unproven nodes as a whole.
	Result transition.Result
	// Err is why the wait has failed. It is also set if all nodes are proven, but a node has rejected its new settings and runs with
	// the previous settings.
	Err error
}

// Prove waits until the validators' new pods sign.
func (r *Runner) Prove(ctx context.Context, ordinals roster.Ordinals, options ProofOptions) Proof {
	p := &prover{Runner: r, Verifier: gate.NewVerifier(r.session, r.Timeouts), allNodes: ordinals, unprovenNodes: ordinals, options: options}
	p.starts = r.NewStartTracker(p.Verifier)
	limit := step.WaitLimit{Blocks: int64(3 * p.RequiredBlocks), MinDuration: r.StartTimeout()}
	waitingFor := "restarted validators to sign again"
	if len(roster.WithoutFollowers(ordinals)) == 0 {
		waitingFor = "restarted followers to follow the chain"
	}
	err := r.WaitWithActions(ctx, waitingFor, limit, r.Timeouts.ReadyPoll, p.poll)
	timedOut := step.IsWaitTimeout(err, waitingFor)
	unexplained, result := timedOut && p.describePodErrors() == "", transition.Failed
	switch {
	case err == nil:
		return Proof{Proven: p.allNodes, Result: transition.Proven, Err: p.rejectedSettingsErr}
	case ctx.Err() != nil, !timedOut && !errors.Is(err, p.finding) && r.Baselines.AdviceFor(err).IsEmpty():
		result = transition.Interrupted
	case unexplained && p.noBlocksVisible && !p.batchHaltsChain:
		result, err = transition.Inconclusive, p.haltMonitor.addDiagnosis(fault.New(fault.TimedOut, "%w: %w", ErrInconclusive, err))
	case unexplained && p.allJailedBefore:
		result, err = transition.JailedAndSyncing, fault.New(fault.TimedOut, "its node has not synced yet: %w", err)
	case errors.Is(err, ErrInconclusive):
		result = transition.Inconclusive
	}
	return Proof{p.allNodes.Without(p.unprovenNodes), p.unprovenNodes, result, r.session.AddRemoteSignerAdvice(err, p.startedNodes())}
}

// startedNodes returns the unproven nodes whose container has started. The other nodes cannot have failed for lack of a remote signer.
func (p *prover) startedNodes() roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(p.unprovenNodes), func(ordinal int) bool {
		pod := p.lastPods[ordinal]
		return workload.StartupProblem(pod) != "" && workload.LastExit(pod) == nil
	})
}

// poll checks the unproven nodes once. It adds any change of pods to podActions, which the caller applies afterwards.
func (p *prover) poll(ctx context.Context, blockMonitor *step.BlockMonitor, podActions *gate.PodActions) (step.PollResult, error) {
	if p.options.MoreRestarts != nil && blockMonitor.IsHaltSuspected() {
		if err := p.extendBatch(ctx, podActions); err != nil {
			return step.Failed(err), nil
		}
		if podActions.EnlargeBatch != nil {
			return step.Waiting("the restart of further validators"), nil
		}
	}
	outcome, err := p.checkNodes(ctx, blockMonitor, podActions)
	p.finding = outcome.Failure
	return outcome, err
}

func (p *prover) checkNodes(ctx context.Context, blockMonitor *step.BlockMonitor, podActions *gate.PodActions) (_ step.PollResult, err error) {
	snapshot, censusErr := p.TakeCensus(ctx, p.unprovenNodes...)
	var nodeStates *workload.NodeStates
	switch {
	case censusErr == nil:
		nodeStates = snapshot.NodeStates
	case !fault.HasCode(censusErr, fault.Transient):
		return step.PollResult{}, censusErr
	default: // the pods may show why no node responds
		if nodeStates, err = p.session.Workload.List(ctx); err != nil {
			return step.PollResult{}, err
		}
	}
	podActions.StartDelayedPodsOf, p.lastPods = nodeStates, nodeStates.Pods()
	p.noBlocksVisible, p.batchHaltsChain = censusErr != nil || blockMonitor.IsHaltSuspected(), p.isOnlyCauseOfHalt(nodeStates, p.unprovenNodes)
	if podOutcome, err := p.checkPods(ctx, nodeStates); err != nil || podOutcome.EndsWait() {
		return podOutcome, err
	}
	startOutcome, err := p.checkStartProgress(ctx, blockMonitor, snapshot, nodeStates, podActions)
	if err != nil || startOutcome.EndsWait() {
		return startOutcome, err
	}
	if failure := p.checkWaitOnHaltedChain(ctx, blockMonitor); failure != nil {
		return step.Failed(failure), nil
	}
	if snapshot == nil {
		if cause := cmp.Or(p.describePodErrors(), startOutcome.WaitingFor); cause != "" {
			return step.Waiting(cause).WithProgress(startOutcome.MadeProgress), nil
		}
		return step.PollResult{MadeProgress: startOutcome.MadeProgress}, censusErr
	}
	signatureOutcome, err := p.checkSignatures(ctx, snapshot)
	if startOutcome.WaitingFor != "" {
		signatureOutcome.WaitingFor += "; " + startOutcome.WaitingFor
	}
	return signatureOutcome.WithProgress(startOutcome.MadeProgress), err
}

// checkStartProgress reports the progress of nodes that are starting, finds nodes that have no peers or are stuck in a
// consensus round, and diagnoses a halt. snapshot is nil if no node responded.
func (p *prover) checkStartProgress(
	ctx context.Context, blockMonitor *step.BlockMonitor, snapshot *census.Census, nodeStates *workload.NodeStates, podActions *gate.PodActions,
) (outcome step.PollResult, _ error) {
	replaced := slices.DeleteFunc(slices.Clone(p.unprovenNodes), func(o int) bool {
		return gate.OldPodStillExists(nodeStates.ByOrdinal[o], p.PendingTransition(o))
	})
	nodes := p.NodeStatuses(ctx, snapshot, replaced)
	if err := p.Baselines.CheckDataSurvived(ctx, nodeStates, nodes, replaced); err != nil {
		return p.Baselines.PollOutcome(err)
	}
	inTrialPeriod := time.Now().Before(p.trialEnd) || p.NeedsMoreBlocks(p.unprovenNodes)
	starting := p.starts.ObserveProgress(nodeStates, nodes, replaced) && !p.allJailedBefore
	progress := starting || inTrialPeriod && !p.noBlocksVisible
	allResponding := len(nodes) == len(p.unprovenNodes)
	p.redials.inProgress = false
	if halted := blockMonitor.IsHaltSuspected() || snapshot == nil; halted || allResponding {
		outcome.WaitingFor = p.Reconnect(ctx, nodeStates, p.unprovenNodes, halted, podActions)
	}
	p.makesProgress = progress || p.redials.inProgress
	// If the batch itself halts the chain, the restart fails once the run has been idle for pauseTimeout (see below).
	// The run is idle only while all restarted nodes respond. So a node that fails a query now and then would keep
	// resetting the idle time, and would never be rolled back. To prevent that, a node that has responded once keeps
	// counting as responding.
	allResponding = allResponding || p.batchHaltsChain && p.starts.AllResponded(nodeStates, p.unprovenNodes)
	diagnosis, idle := p.haltMonitor.update(ctx, p.Runner, blockMonitor.IsHaltSuspected(), !allResponding || p.makesProgress)
	switch {
	case p.requestStuckNodeRestart(ctx, nodeStates, podActions):
		p.makesProgress, p.haltMonitor.idleSince = true, time.Now()
	case p.options.Abort != nil: // Abort replaces the two timeouts below
	case p.batchHaltsChain && idle > p.pauseTimeout():
		outcome.Failure = p.pauseTimeoutError()
	case !p.batchHaltsChain && idle > haltTimeout:
		outcome.Failure = p.haltMonitor.addDiagnosis(fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive))
	}
	outcome.WaitingFor = cmp.Or(outcome.WaitingFor, diagnosis)
	return outcome.WithProgress(p.makesProgress), nil
}

// checkSignatures removes the proven validators from unprovenNodes, and returns what the other validators still have to
// do.
func (p *prover) checkSignatures(ctx context.Context, snapshot *census.Census) (step.PollResult, error) {
	nodeStates := snapshot.NodeStates
	bystanders, err := p.RecordBystanders(ctx, snapshot, p.unprovenNodes)
	if err != nil {
		return step.PollResult{}, err
	}
	p.allNodes, p.unprovenNodes = p.allNodes.Union(bystanders), p.unprovenNodes.Union(bystanders)
	p.ObserveSignatures(ctx, snapshot, p.unprovenNodes, p.PendingTransition)
	var waitingFor []string
	p.allJailedBefore = true
	for _, ordinal := range p.unprovenNodes {
		record, validator := p.PendingTransition(ordinal), snapshot.Get(ordinal)
		remainingStep := p.UnmetRequirement(snapshot, ordinal, record.Pod, 0)
		scaledDown := !nodeStates.ByOrdinal[ordinal].ExpectsPod && nodeStates.ByOrdinal[ordinal].Pod == nil
		if scaledDown && (validator == nil || validator.SetEntry == nil || snapshot.IsDownButCovered(*validator)) {
			remainingStep = "" // the validator was removed meanwhile
		}
		nodeOutcome, err := p.evaluateNode(ctx, snapshot, ordinal, remainingStep)
		if err != nil || nodeOutcome.Failure != nil {
			return nodeOutcome, err
		}
		if nodeOutcome.Done {
			p.RecordRestartDuration(snapshot, validator, record)
			p.rememberSigningPod(validator)
			p.unprovenNodes = p.unprovenNodes.Without(roster.Ordinals{ordinal})
			continue
		}
		if failure := p.CheckNoUpgradeMissed(ctx, snapshot, ordinal); failure != nil {
			return step.Failed(failure), nil
		}
		if err := p.setMissingJailDeadline(ctx, snapshot, validator, record); err != nil {
			return step.PollResult{}, err
		}
		waitingFor = append(waitingFor, snapshot.DisplayName(ordinal)+" "+nodeOutcome.WaitingFor)
		// JailHeight is the height at which the restart would get the validator jailed. If a jailed validator has none,
		// it was already jailed before its restart.
		p.allJailedBefore = p.allJailedBefore && record.JailHeight == 0 &&
			validator != nil && validator.StakingRecord.Status == chain.Jailed
	}
	return step.DoneIf(len(p.unprovenNodes) == 0, fault.JoinClauses(waitingFor)), nil
}

// evaluateNode decides whether a node is proven, has failed, or needs more time. remainingStep describes what the node
// still has to do, and is empty once the node signs.
func (p *prover) evaluateNode(ctx context.Context, snapshot *census.Census, ordinal int, remainingStep string) (_ step.PollResult, err error) {
	record := p.PendingTransition(ordinal)
	if failure := cmp.Or(p.checkMayKeepWaiting(snapshot, snapshot.Get(ordinal), record, remainingStep),
		p.checkNoExitSinceSync(ctx, snapshot, ordinal, record), p.CheckSigningShare(snapshot, ordinal)); failure != nil {
		return step.Failed(failure), nil
	}
	remainingStep, err = p.checkTrialPeriod(ctx, snapshot, ordinal, remainingStep)
	if err != nil || remainingStep != "" {
		return step.Waiting(remainingStep), err
	}
	if imageChange := gate.DescribeMovedTag(record, snapshot.NodeStates.ByOrdinal[ordinal].Pod); imageChange != "" {
		imageChange = snapshot.DisplayName(ordinal) + " runs another image than before its restart: " + imageChange
		p.session.Log.Warn(imageChange)
		p.session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventImageChanged, imageChange)
	}
	if err := p.Baselines.CheckSameHistory(ctx, snapshot, ordinal); err != nil {
		return p.Baselines.PollOutcome(err)
	}
	return step.Done(), nil
}

// extendBatch extends the batch with further validators that must restart before the halted chain can resume.
func (p *prover) extendBatch(ctx context.Context, podActions *gate.PodActions) error {
	batch, err := p.options.MoreRestarts(ctx)
	if err == nil && len(batch) > 0 {
		podActions.EnlargeBatch = func(ctx context.Context) error {
			if err := p.BeginTransitions(ctx, batch); err != nil {
				return err
			}
			const chainHalted = true
			added, _, err := p.replacePods(ctx, slices.Sorted(maps.Keys(batch)), chainHalted)
			p.allNodes, p.unprovenNodes = p.allNodes.Union(added), p.unprovenNodes.Union(added)
			return err
		}
	}
	return err
}

// checkMayKeepWaiting returns an error if the wait for a restarted validator must end, for one of these reasons:
//   - the new pod runs with the wrong consensus key;
//   - the chain has jailed the validator during the test of a new revision;
//   - the node still does not work, and a validator is about to be jailed as a result.
func (r *Runner) checkMayKeepWaiting(snapshot *census.Census, validator *census.Validator, record *v1alpha1.Transition, remainingStep string) error {
	if validator == nil {
		return nil
	}
	displayName, replaced := snapshot.DisplayName(validator.Ordinal), validator.Pod != nil && string(validator.Pod.UID) != record.Pod
	switch {
	case replaced && record.ToKey != "" && validator.Node != nil && !validator.Node.MightUseKey(record.ToKey):
		return fault.New(fault.TimedOut, "the new pod of %s runs with consensus key %s instead of %s", displayName, validator.Node.Address, record.ToKey)
	case transition.TestsNewRevision(record) && record.JailHeight > 0 && validator.StakingRecord.Status == chain.Jailed:
		return fault.New(fault.TimedOut, "the chain has jailed %s", displayName)
	case remainingStep != "" && r.IsJailNear(snapshot, validator, record):
		return r.jailDeadlineError(snapshot, validator, record, remainingStep)
	}
	return nil
}

// checkPods verifies the new pods' revisions, and ends the wait if a pod cannot start.
func (p *prover) checkPods(ctx context.Context, nodeStates *workload.NodeStates) (step.PollResult, error) {
	p.unscheduledNodes = slices.DeleteFunc(slices.Clone(p.unprovenNodes), func(ordinal int) bool {
		return !workload.IsUnschedulable(nodeStates.ByOrdinal[ordinal].Pod)
	})
	if err := p.checkKubernetesNodesReachable(nodeStates); err != nil {
		return step.Failed(fault.New(fault.TimedOut, "%w: %w", ErrKubernetesNodeLost, err)), nil
	}
	for _, ordinal := range p.unprovenNodes {
		record, nodeState := p.PendingTransition(ordinal), nodeStates.ByOrdinal[ordinal]
		if nodeState.Pod == nil || string(nodeState.Pod.UID) == record.Pod {
			continue
		}
		if err := gate.CheckSettingsAccepted(nodeStates, ordinal); err != nil && transition.TraitsOf(record).IsRollingRestart {
			p.rejectedSettingsErr = err
		}
		switch {
		case nodeState.PodRevision == record.ToRevision:
		case transition.TraitsOf(record).IsRollback:
			return step.Failed(errWrongRevision), nil
		default:
			// Another client has changed the template or the update strategy, so the pod has an unexpected revision.
			// Prove or roll back the revision that actually runs. The caller checks afterwards whether the pod has the
			// intended template.
			if err := p.EditTransitions(ctx, roster.Ordinals{ordinal},
				func(record *v1alpha1.Transition) { record.ToRevision = nodeState.PodRevision }); err != nil {
				return step.PollResult{}, err
			}
			if failure := p.checkNoEarlyUpgradeImage(ordinal, nodeState); failure != nil {
				return step.Failed(failure), nil
			}
		}
		if p.needsUpgrade(record, nodeState) {
			return step.Failed(p.haltedForUpgradeError(ordinal, nodeState)), nil
		}
		if p.lacksPrivateKey(ctx, ordinal, nodeState.Pod) {
			return step.Failed(fault.New(fault.TimedOut, "the new pod of %s cannot sign",
				nodeStates.Layout.DisplayName(ordinal)).Wrap(errPrivateKeyMissing)), nil
		}
	}
	return step.Failed(cmp.Or(p.CheckPods(ctx, nodeStates, p.unprovenNodes), p.checkCrashes(ctx, nodeStates))), nil
}

// needsUpgrade reports whether a new pod cannot continue without a chain upgrade. The wait must then end, because the
// upgrade operation needs the network's lock, which this run holds.
func (p *prover) needsUpgrade(record *v1alpha1.Transition, nodeState workload.NodeState) bool {
	traits := transition.TraitsOf(record)
	return traits.IsRestartOrRollback() && p.AwaitsUpgrade(nodeState.Pod) || !traits.RestartsAtHalt && p.lagsBehindUpgrade(nodeState)
}

// checkKubernetesNodesReachable returns an error if a pod is on an unreachable Kubernetes node.
//
// The recovery of a halted chain, which sets options.Abort, is an exception. If the validators on reachable Kubernetes
// nodes have a quorum, they can resume the chain without the lost pods. They may need this wait to reconnect them
// first, so the function returns nil.
func (p *prover) checkKubernetesNodesReachable(nodeStates *workload.NodeStates) (firstErr error) {
	var lost roster.Ordinals
	for _, o := range p.unprovenNodes {
		if err := restartcheck.CheckDeletionCanFinish(nodeStates.ByOrdinal[o].Pod, p.session.Now()); err != nil {
			lost, firstErr = append(lost, o), cmp.Or(firstErr, err)
		}
	}
	if p.options.Abort != nil && len(lost) < len(p.unprovenNodes) && !plan.HaveThirdOfPower(p.session.Network, lost, p.allNodes) {
		return nil
	}
	return firstErr
}

// lacksPrivateKey reports whether the new pod of a restart or a rotation lacks the intended private key.
func (p *prover) lacksPrivateKey(ctx context.Context, ordinal int, pod *corev1.Pod) bool {
	record := p.PendingTransition(ordinal)
	restartOrRotation := transition.TraitsOf(record).IsRestartOrRollback() || record.Kind == v1alpha1.TransitionRotate
	needsPrivateKey := record.ToKey != "" && !record.RemoteSigner
	if entry := network.RosterEntryOf(p.session.Network, ordinal); record.ToKey == "" && transition.TraitsOf(record).IsRollback && entry != nil {
		needsPrivateKey = entry.Power > 0 && !entry.RemoteSigner // a bystander's record names no key
	}
	if !restartOrRotation || !needsPrivateKey || workload.IsReady(pod) {
		return false
	}
	// Suppose that the pod has loaded the key, and a user has then removed the key from the Secret. The pod now has the
	// only copy, and a rollback would delete it. If the pod does not log which key it has loaded, that case cannot be
	// ruled out, so do not report a failure that would lead to a rollback.
	if transition.CanRollBack(record) && !gate.CanReportKey(pod) {
		return false
	}
	lacks, err := gate.LacksPrivateKey(ctx, p.session, ordinal, pod)
	return err == nil && lacks
}

// checkWaitOnHaltedChain returns an error if the wait must end on a halted chain, where a deadline in blocks would
// never pass.
func (p *prover) checkWaitOnHaltedChain(ctx context.Context, blockMonitor *step.BlockMonitor) error {
	podErrors := p.describePodErrors()
	if p.options.Abort != nil {
		starting := slices.ContainsFunc(p.unprovenNodes, func(o int) bool { return p.PodProblem(o) == "" })
		return p.options.Abort(ctx, PollState{BlockMonitor: blockMonitor, PodErrors: podErrors, AnyPodStarting: starting, MakesProgress: p.makesProgress,
			NoBlocksVisible: p.noBlocksVisible})
	}
	switch {
	case !p.noBlocksVisible || podErrors == "":
		p.failingSince = time.Time{}
		if podErrors != "" || p.batchHaltsChain {
			return nil
		}
		resumesDuringHalt := p.ResumesEarlierRun && blockMonitor.IsHaltSuspected() && !p.hasWorkThatMayEndHalt()
		if resumesDuringHalt || p.IsUpgradeWaiting(ctx, blockMonitor) {
			return fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive).WithAdvice("find the cause with: %s", remedy.Doctor())
		}
	// Other nodes have exited for an upgrade, which may be the only reason why the restarted node fails. For example,
	// it may need a peer to confirm its rotated key. Its revision has not changed, so the revision is not at fault. End
	// the wait, because the upgrade needs the lock that this run holds.
	case !p.hasChangedRevision() && p.hasAnyExitedForUpgrade(ctx, rollout.FutureUpgrades(p.session.Network)):
		return fault.New(fault.TimedOut, "%w: the chain is halted for an upgrade", ErrInconclusive).Because("%s", podErrors).
			WithAdvice("%s", p.upgradeAdvice(workload.NodeState{}))
	case p.failingSince.IsZero():
		p.failingSince = time.Now()
	// A pod has been failing for too long, and no block is visible. Normally a node must also confirm that the chain is
	// halted. But there may be no node left to confirm it if the batch began on a halted chain (MoreRestarts is set),
	// or if the batch halts the chain itself.
	case time.Since(p.failingSince) > p.Timeouts.TroubleAfter &&
		(blockMonitor.IsHaltSuspected() || p.options.MoreRestarts != nil || p.batchHaltsChain || p.IsUpgradeWaiting(ctx, blockMonitor)):
		return fault.New(fault.TimedOut, "%s", podErrors)
	}
	return nil
}

// hasChangedRevision reports whether an unproven node was restarted with another revision, which may be why it fails.
func (p *prover) hasChangedRevision() bool {
	return slices.ContainsFunc(p.unprovenNodes, func(o int) bool { return p.PendingTransition(o).FromRevision != p.PendingTransition(o).ToRevision })
}

// hasWorkThatMayEndHalt reports whether the run is reconnecting a node, may restart a stuck one, or waits for a rollback to start.
func (p *prover) hasWorkThatMayEndHalt() bool {
	rollsBack := slices.ContainsFunc(p.unprovenNodes, func(o int) bool { return transition.TraitsOf(p.PendingTransition(o)).IsRollback })
	return p.redials.inProgress || len(p.haltMonitor.suspectedStuckPods()) > 0 || rollsBack && p.makesProgress
}

func (p *prover) describePodErrors() string {
	var podErrors []string
	for _, o := range p.unprovenNodes {
		if podError := p.PodProblem(o); podError != "" {
			podErrors = append(podErrors, podError)
		}
	}
	return fault.JoinClauses(podErrors)
}

// checkCrashes returns an error if a restarted pod keeps crashing. The pod of a rollback or a key change gets no grace period,
// because its validator may have been down for long before.
func (p *prover) checkCrashes(ctx context.Context, nodeStates *workload.NodeStates) error {
	for _, ordinal := range p.unprovenNodes {
		record, timeout := p.PendingTransition(ordinal), p.Timeouts.TroubleAfter
		kind := transition.TraitsOf(record)
		if !kind.IsRestartOrRollback() && !kind.ChangesKey || gate.OldPodStillExists(nodeStates.ByOrdinal[ordinal], record) || p.noBlocksVisible {
			continue
		}
		if kind.IsRollback || kind.ChangesKey {
			timeout = 0
		}
		// A key change gains from an early end only if it can undo an edit.
		err := p.CheckCrashLoop(ctx, nodeStates.ByOrdinal[ordinal].Pod, timeout)
		if err != nil && (!kind.ChangesKey || p.hasRestorableEdit(ctx, nodeStates, ordinal)) {
			return err
		}
	}
	return nil
}
