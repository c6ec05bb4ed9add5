package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file waits for the pods that a scale-up or scale-down has started or stopped, and undoes the change if it fails.
// Validators are identified by their ordinals.

// AwaitScale waits until the new pods of the recorded plan are synced, or its removed pods are gone.
func AwaitScale(ctx context.Context, s *step.Session, timeouts readiness.Timeouts) (step.Result, error) {
	// Keep polling the chain's height in the background, so that the next step need not wait for a block.
	s.TrackHeightForNextStep(ctx)
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if operation.Get(s.EffectiveOperation()).ScalesDown() {
		return awaitRemoval(ctx, s, timeouts, recorded)
	}
	var joining []int
	for _, change := range recorded.Changes {
		// The plan identifies validators by name, because an edit of spec.workload.names changes the ordinals.
		if ordinal, ok := s.Layout.Ordinal(change.Pod); ok && s.DesiredValidators.Has(ordinal) {
			joining = append(joining, ordinal)
		}
	}
	stillStarting, err := Await(ctx, s, timeouts, joining)
	if err != nil {
		return step.Result{}, err
	}
	msg := plan.CountNounWithVerb(len(validatorsWithKeyHere(s))-len(stillStarting), "validator") + " ready and synced"
	if len(stillStarting) > 0 {
		msg += fmt.Sprintf("; still starting: %d", len(stillStarting))
	}
	return step.Result{Message: msg}, nil
}

var errHalted = errors.New("the chain is halted")

// awaitRemoval waits until the removed pods are gone, and the chain has produced a block since.
func awaitRemoval(ctx context.Context, s *step.Session, timeouts readiness.Timeouts, recorded plan.Plan) (step.Result, error) {
	err := s.WaitWithEvents(ctx, s.Workload.WatchPods, "removed pods",
		timeouts.ReadyTimeout, timeouts.ReadyPoll, func(ctx context.Context) (step.PollResult, error) {
			workloads, err := listWorkloads(ctx, s)
			if err != nil {
				return step.PollResult{}, err
			}
			remaining := describeTerminatingPods(workloads)
			return step.DoneIf(len(remaining) == 0, joinByOrdinal(remaining)), nil
		})
	if err != nil {
		return step.Result{}, err
	}
	initial := initialHeights{}
	timeout := step.WaitLimit{Blocks: 1, MinDuration: timeouts.ReadyTimeout} // a halt ends the wait sooner
	err = s.WaitOnBlocks(ctx, "the chain to produce a block",
		timeout, timeouts.ReadyPoll, func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
			nodes, _ := s.QueryNodeStatus(ctx, s.DesiredValidators)
			initialHeight, hasNewBlock := initial.observe(nodes)
			if blockMonitor.IsHaltSuspected() {
				return step.Failed(errHalted), nil
			}
			return step.DoneIf(hasNewBlock || blockMonitor.IsIdle(), fmt.Sprintf("a block after height %d", initialHeight)), nil
		})
	switch halted := errors.Is(err, errHalted); {
	case halted && isHaltedForUpgrade(ctx, s): // the removed pods are not the cause
		return step.Result{}, fault.New(fault.TimedOut, "the pods were removed, but the chain has halted for an upgrade since").
			WithAdvice("deploy the upgrade: %s", remedy.UpgradeTo("IMAGE"))
	case halted:
		return step.Result{}, restorePods(ctx, s, recorded)
	case err != nil:
		return step.Result{}, err
	}
	return step.Result{Message: fmt.Sprintf("%d validators remain, and the chain is producing blocks", len(s.DesiredValidators))}, nil
}

// isHaltedForUpgrade reports whether the chain has reached the height of its planned upgrade.
func isHaltedForUpgrade(ctx context.Context, s *step.Session) bool {
	upgrader, ok := s.Adapter.(chain.UpgradePlanReporter)
	if !ok {
		return false
	}
	planned, err := upgrader.PlannedUpgrade(ctx)
	return err == nil && planned.Height > 0 && planned.Height <= highestSyncedHeight(ctx, s)
}

// Await waits until the desired validators' pods are ready and their nodes are synced. joining are the new validators,
// which have no stake yet. It suffices that one of them is ready, because the next step can begin with its stake; the
// others are returned as stillStarting. A new pod that cannot start ends the wait, and is removed again if its
// validator never had a stake.
func Await(ctx context.Context, s *step.Session, timeouts readiness.Timeouts, joining []int) (stillStarting []int, err error) {
	watcher := readiness.NewWatcher(s, timeouts)
	var notReady map[int]string // what each validator is waiting for, by ordinal
	timeout := timeouts.StartLimit(s.Network)
	err = s.WaitWithEvents(ctx, s.Workload.WatchPods, "validators ready",
		timeout, timeouts.ReadyPoll, gate.WithPodActions(s, func(ctx context.Context, podActions *gate.PodActions) (step.PollResult, error) {
			workloads, err := listWorkloads(ctx, s)
			if err != nil {
				return step.PollResult{}, err
			}
			if isBlockedByLeavingPod(s, workloads) {
				podActions.StartDelayedPodsOf = workloads // after this poll, start the pods that the StatefulSet controller holds back
			}
			watcher.Observe(ctx, workloads, validatorsWithKeyHere(s))
			makesProgress := slices.ContainsFunc(validatorsWithKeyHere(s), watcher.IsProgressing)
			notReady = describeUnreadyPods(workloads, validatorsWithKeyHere(s), watcher)
			if !areEnoughReady(notReady, joining) || hasGap(workloads, validatorsWithKeyHere(s)) {
				if stuck := watcher.PermanentFailure(); stuck != nil {
					return step.Failed(stuck), nil
				}
				return step.Waiting(joinByOrdinal(notReady)).WithProgress(makesProgress), nil
			}
			err = addUnsyncedNodes(ctx, s, notReady)
			stillStarting = slices.Sorted(maps.Keys(notReady))
			return step.DoneIf(areEnoughReady(notReady, joining), joinByOrdinal(notReady)).WithProgress(makesProgress), err
		}))
	var stuck *readiness.StuckError
	if !errors.As(err, &stuck) && ctx.Err() == nil && fault.HasCode(err, fault.TimedOut) {
		stuck = watcher.FailureAfterTimeout(timeout)
	}
	// In both error cases, also advise the user to check the remote signers of the affected validators.
	switch {
	case stuck != nil:
		return nil, errors.Join(s.AddRemoteSignerAdvice(stuck, []int{stuck.Ordinal}), rollBackScaleUp(ctx, s, stuck))
	case err != nil:
		unready := slices.Sorted(maps.Keys(notReady))
		return nil, s.AddRemoteSignerAdvice(addTimeoutAdvice(ctx, s, err, unready), unready)
	}
	return stillStarting, nil
}

// addTimeoutAdvice replaces the advice of a timeout error if simply repeating the scale-up would time out too. That is
// so in two cases. A chain node without peers needs a restart, because it resolves its peers' names only at startup. A
// node with a wrong app hash needs new data, because it never recovers by itself.
func addTimeoutAdvice(ctx context.Context, s *step.Session, err error, unready []int) error {
	if ctx.Err() != nil || !fault.HasCode(err, fault.TimedOut) {
		return err
	}
	nodes, _ := s.QueryNodeStatus(ctx, unready) // err already names the nodes that do not respond
	for _, ordinal := range unready {
		if node, responds := nodes[ordinal]; responds && node.Peers == 0 {
			return fault.ReplaceAdvice(err, "%s has no peers; check its peer settings, then restart it: %s",
				s.Layout.DisplayName(ordinal), remedy.Roll(s.Layout.Name(ordinal)))
		}
	}
	observed, censusErr := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if censusErr != nil {
		return err
	}
	s.CompareAppHashes(ctx, observed)
	for _, ordinal := range unready {
		if validator := observed.Get(ordinal); validator != nil && validator.Divergence != "" {
			return fault.ReplaceAdvice(err, "%s has another app hash than the chain; replace its data: %s",
				s.Layout.DisplayName(ordinal), remedy.Resync(s.Layout.Name(ordinal)))
		}
	}
	return err
}

// isBlockedByLeavingPod reports whether a validator that is leaving, or whose key has moved to another
// ValidatorNetwork, has an unready pod. That pod might never become ready again, and a StatefulSet with OrderedReady
// does not create the pods above it.
func isBlockedByLeavingPod(s *step.Session, workloads *workload.NodeStates) bool {
	hasUnreadyPod := func(ordinal int) bool {
		return workloads.ByOrdinal[ordinal].Pod != nil && !workload.IsReady(workloads.ByOrdinal[ordinal].Pod)
	}
	return s.LockHold != nil && slices.ContainsFunc(workloads.ExpectedValidators().Without(validatorsWithKeyHere(s)), hasUnreadyPod)
}

// validatorsWithKeyHere returns the desired validators, except those whose key has moved to another network. The chain
// node of such a validator might have no key, and then never becomes ready.
func validatorsWithKeyHere(s *step.Session) roster.Ordinals {
	return s.DesiredValidators.Without(census.ValidatorsWithMovedKey(s.Network))
}

// areEnoughReady reports whether the wait can end. All existing validators must be ready. If any validators are
// joining, at least one of them must be ready too.
func areEnoughReady(notReady map[int]string, joining []int) bool {
	for ordinal := range notReady {
		if !slices.Contains(joining, ordinal) {
			return false
		}
	}
	return len(notReady) == 0 || len(notReady) < len(joining)
}

// hasGap reports whether a pod is missing at a lower ordinal than an existing pod. No validator should be staked in
// that state.
//
// Suppose that pod 4 is missing and pod 5 runs. If Kubernetes refuses to create pod 4, the scale-up is rolled back to
// four pods, which removes pod 5 too. If validator 5 had been staked in the meantime, its pod would have to stay, and
// the rollback would be impossible.
func hasGap(workloads *workload.NodeStates, ordinals roster.Ordinals) bool {
	absent := workloads.NodesMissingPods(ordinals)
	return len(absent) > 0 && slices.ContainsFunc(ordinals, func(ordinal int) bool { return ordinal > absent[0] && workloads.ByOrdinal[ordinal].Pod != nil })
}

// joinByOrdinal joins the messages into one line, sorted by ordinal.
func joinByOrdinal(messages map[int]string) string {
	var sorted []string
	for _, ordinal := range slices.Sorted(maps.Keys(messages)) {
		sorted = append(sorted, messages[ordinal])
	}
	return fault.JoinClauses(sorted)
}

// isPlannedSurplus reports whether it is expected that more pods run than are desired. The operation replace first
// scales up and then scales down. Its scale-up part stops no pod, so it accepts a surplus up to the number of pods that
// the plan has recorded.
func isPlannedSurplus(s *step.Session, running int) bool {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	onlyAdds := err == nil && operation.Get(s.EffectiveOperation()).OnlyStakes()
	return onlyAdds && len(s.DesiredValidators) < running && running <= recorded.Replicas
}

// listWorkloads returns the validators' pods and workloads. It fails if another client has scaled them during the run.
func listWorkloads(ctx context.Context, s *step.Session) (*workload.NodeStates, error) {
	workloads, err := s.Workload.List(ctx)
	if err != nil || workloads.IsScaledExternally() { // pods that another tool manages are not checked
		return workloads, err
	}
	if workloads.SharedStatefulSet != nil { // all validators share one StatefulSet
		replicas := workloads.Layout.ValidatorCountForReplicas(workload.Replicas(workloads.SharedStatefulSet))
		if replicas != len(s.DesiredValidators) && !isPlannedSurplus(s, replicas) {
			return nil, fault.New(fault.Refused, "StatefulSet %s was scaled to %d by another client while this run was scaling it to %d",
				workloads.SharedStatefulSet.Name, replicas, len(s.DesiredValidators)).
				WithAdvice("find out which client scaled it, then %s", remedy.ChooseCount.WithText("run the command again with the intended count"))
		}
		return workloads, nil
	}
	for _, ordinal := range s.DesiredValidators {
		if problem := workloads.ByOrdinal[ordinal].NoPodReason; problem != "" {
			return nil, fault.New(fault.Refused, "%s, although this run started it: another client has changed it", problem).
				WithAdvice("find out which client changed it, then %s", remedy.RunCommandAgain)
		}
	}
	return workloads, nil
}

// describeUnreadyPods describes what each pod is waiting for, by ordinal. Ready pods have no entry.
func describeUnreadyPods(workloads *workload.NodeStates, desired roster.Ordinals, watcher *readiness.Watcher) map[int]string {
	waitingFor := describeTerminatingPods(workloads)
	for _, ordinal := range desired {
		switch current := workloads.ByOrdinal[ordinal]; {
		case current.Pod == nil && current.NoPodReason != "":
			waitingFor[ordinal] = current.NoPodReason
		case current.Pod == nil:
			waitingFor[ordinal] = cmp.Or(watcher.StartErrorText(ordinal), fmt.Sprintf("pod %s to be created", workloads.Layout.PodName(ordinal)))
		case !workload.IsReady(current.Pod):
			waitingFor[ordinal] = fmt.Sprintf("pod %s to be ready", current.Pod.Name)
			if report := watcher.ProgressText(ordinal); report != "" {
				waitingFor[ordinal] = report
			}
		}
	}
	return waitingFor
}

// describeTerminatingPods describes, by ordinal, the removed validator pods that still exist.
func describeTerminatingPods(workloads *workload.NodeStates) map[int]string {
	remaining := map[int]string{}
	for ordinal, current := range workloads.ByOrdinal {
		if current.Pod != nil && !current.ExpectsPod && !roster.IsFollower(ordinal) {
			remaining[ordinal] = fmt.Sprintf("pod %s to terminate", current.Pod.Name)
		}
	}
	return remaining
}

// highestSyncedHeight returns the highest block that a synced validator node reports, or 0 if none responds.
func highestSyncedHeight(ctx context.Context, s *step.Session) (height int64) {
	nodes, _ := s.QueryNodeStatus(ctx, s.DesiredValidators)
	for _, node := range nodes {
		if !node.CatchingUp { // a node that is catching up reports old blocks
			height = max(height, node.Height)
		}
	}
	return height
}

// addUnsyncedNodes queries the chain nodes of the ready pods, and adds a description to notReady for each node that is
// not synced. It returns an error if a node runs with the wrong consensus key.
func addUnsyncedNodes(ctx context.Context, s *step.Session, notReady map[int]string) error {
	var ordinals []int
	for _, ordinal := range validatorsWithKeyHere(s) {
		if notReady[ordinal] == "" {
			ordinals = append(ordinals, ordinal)
		}
	}
	nodes, errs := s.QueryNodeStatus(ctx, ordinals)
	// Fill in just enough of a Census to call its IsSynced method.
	observed := &census.Census{}
	for _, node := range nodes {
		observed.Height = max(observed.Height, node.Height)
	}
	for _, ordinal := range ordinals {
		// A node without peers normally does not count as synced. It does if the consensus set shows that its validator
		// has a quorum alone.
		if node, ok := nodes[ordinal]; ok && node.Peers == 0 {
			if set, isOnlyValidator := s.ProducesBlocksAlone(ctx, ordinal, &node); isOnlyValidator {
				observed.ConsensusSet = set
			}
		}
		if err := errs[ordinal]; err != nil && fault.HasCode(err, fault.Config) {
			return err
		}
		validator := census.Validator{Ordinal: ordinal, Pod: &corev1.Pod{}, NodeErr: errs[ordinal],
			Identity: chain.Identity{Address: recordedAddress(s, ordinal)}}
		if node, ok := nodes[ordinal]; ok {
			validator.Node = &node
		}
		if validator.Node != nil && !validator.Node.MightUseKey(validator.Identity.Address) {
			return wrongKeyError(ctx, s, validator)
		}
		if synced, reason := observed.IsSynced(&validator); !synced {
			notReady[ordinal] = s.Layout.DisplayName(ordinal) + " " + reason
		}
	}
	return nil
}

// wrongKeyError returns the error for a node that runs with another consensus key than its Secret holds.
func wrongKeyError(ctx context.Context, s *step.Session, validator census.Validator) error {
	refusal := fault.New(fault.Refused, "%s runs with consensus key %s, but its Secret holds %s",
		s.Layout.DisplayName(validator.Ordinal), validator.Node.Address, validator.Identity.Address)
	if entry := network.RosterEntryOf(s.Network, validator.Ordinal); entry != nil && entry.RemoteSigner {
		return refusal.WithAdvice(
			"the Secret holds only a public key: load the matching private key into the remote signer, or put the signer's public key into the Secret")
	}
	if observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators}); err == nil {
		if advice, found := plan.AdviceForReplacedKey(observed, validator.Ordinal, validator.Identity.Address); found {
			return refusal.WithAdvice("%s; then %s", advice, remedy.RunCommandAgain)
		}
	}
	return refusal.WithAdvice("%s before you continue", remedy.FixNode.WithText("find out where the node got that key"))
}

// restorePods restarts the pods that this operation has stopped, after their removal has halted the chain. It always
// returns an error, which describes the halt.
func restorePods(ctx context.Context, s *step.Session, recorded plan.Plan) error {
	removed := "pods"
	if len(recorded.PodsToStop) > 0 { // the list is empty if the plan was too long to store in full
		removed = fault.JoinNames(recorded.PodsToStop)
	}
	haltErr := fault.New(fault.Refused, "the chain halted after the removal of %s", removed)
	// Work out which pods ran before the operation: the current validators, and those that the run has removed by name
	// or by count.
	retired := s.Layout.ListedRetiredNames()
	removedByCount := slices.DeleteFunc(slices.Clone(recorded.PodsToStop), func(name string) bool { return slices.Contains(retired, name) })
	layout := s.Layout.WithReinstated(slices.Concat(s.Common.Names, removedByCount))
	previousPods, err := layout.ValidatorsForCount(max(recorded.Replicas, len(layout.Members())))
	if err != nil || recorded.Replicas <= len(s.DesiredValidators) {
		return errors.Join(haltErr.WithAdvice("check which validators are not signing: %s", remedy.Status()), err)
	}
	workloads, err := s.Workload.List(ctx)
	if err == nil {
		_, err = gate.Scale(ctx, s, workloads, previousPods)
	}
	if err != nil {
		return errors.Join(haltErr.WithAdvice("the pods could not be restored; find the cause of the halt with: %s", remedy.Doctor()), err)
	}
	haltErr = haltErr.WithAdvice("the pods were restored without a stake; check which validators are not signing (%s), then stop the pods: %s",
		remedy.Status(), remedy.Scale(len(s.DesiredValidators)))
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	if _, err := s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		return network.RecordPodsRestored(vnet, s.Common.RunUID)
	}); err != nil {
		return errors.Join(haltErr, err)
	}
	s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventBroughtBack,
		fmt.Sprintf("the chain halted: scaled back to %d pods, without a stake for the restored validators", len(previousPods)))
	return haltErr
}

// recordedAddress returns a validator's consensus address from status.roster, or an empty string.
func recordedAddress(s *step.Session, ordinal int) string {
	if entry := network.RosterEntryOf(s.Network, ordinal); entry != nil {
		return entry.Address
	}
	return ""
}

// mustKeepPod reports whether a validator keeps its pod after a failed scale-up. A ready pod normally stays. But if
// Kubernetes has refused to create the stuck pod (the new pod that cannot start), ready pods without a stake are
// removed too, because one of them might have used up the ResourceQuota.
func mustKeepPod(s *step.Session, validator census.Validator, stuck *readiness.StuckError) bool {
	staked := validator.SetEntry != nil || validator.StakingRecord.Status != chain.Unstaked || network.InFlightTxOf(s.Network, validator.Ordinal) != nil
	return staked || (workload.IsReady(validator.Pod) && !stuck.CreationRejected)
}

// rollBackScaleUp removes the stuck new pod and the pods with higher ordinals, if none of their validators ever had a
// stake. It lowers the desired count accordingly.
func rollBackScaleUp(ctx context.Context, s *step.Session, stuck *readiness.StuckError) error {
	if !operation.Get(s.Common.Operation).OnlyStakes() || stuck.MustKeepPod {
		return nil
	}
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if err != nil {
		return err
	}
	stuckOrdinal := stuck.Ordinal
	for _, validator := range observed.Validators {
		if validator.Ordinal >= stuckOrdinal && mustKeepPod(s, validator, stuck) {
			return nil // the rollback would stop an established validator, so the user must decide
		}
	}
	// Suppose that validator-1 is no longer desired but is still in the consensus set, and that the stuck validator is
	// meant to replace it. A rollback would lower the desired count. A later run would then remove validator-1 without
	// a replacement. So do not roll back.
	if !guardswitch.DisabledByTest("replacement-first") &&
		slices.ContainsFunc(observed.Validators, func(validator census.Validator) bool {
			return validator.SetEntry != nil && !s.DesiredValidators.Has(validator.Ordinal)
		}) {
		return nil
	}
	podsToKeep, validatorsToKeep := observed.NodeStates.ExpectedValidators().LowerThan(stuckOrdinal), s.DesiredValidators.LowerThan(stuckOrdinal)
	remainingCount := len(validatorsToKeep)
	if remainingCount < int(s.Network.Spec.Safety.MinValidators) {
		return nil
	}
	changed, err := gate.Scale(ctx, s, observed.NodeStates, podsToKeep)
	if err != nil || !changed {
		return err
	}
	msg := fmt.Sprintf("scaled back to %d: the new pods never started, and nothing was staked for them", remainingCount)
	if desired := s.Network.Status.Wanted; network.LatestManifestSpecifies(s.Network, desired) {
		msg += fmt.Sprintf("; the desired count remains %d, because a manifest specifies it", desired)
	} else if _, err := s.Store.SetMembership(ctx, s.LockHold.Token(), network.MembershipOf(s.Layout, validatorsToKeep)); err != nil {
		return err
	}
	s.Log.Warn(msg)
	s.RecordEvent(ctx, network.EventWarning, v1alpha1.EventRolledBack, msg)
	return nil
}
