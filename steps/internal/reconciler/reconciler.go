// Package reconciler detects drift, a difference between a network's desired and observed state, and starts its repair.
// It serves two steps: reconcile, which a CronJob runs, and watch, which runs continuously in a Deployment (the
// watcher).
//
// A run is one execution of an operation, such as a scale-up. A run holds the network's lock, and each acquisition of
// that lock raises a number, the fencing token. A census is a snapshot of the pods and the chain.
package reconciler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Settings are what the CronJob and the watcher share.
type Settings struct {
	Budget        int            `default:"4" desc:"maximum number of validators that one repair may start, stop, stake or unstake, besides pods that restore the quorum; a larger repair is only reported"`
	RepairTimeout step.WaitLimit `split_words:"true" default:"200 blocks, at least 30m" desc:"how long to wait for a repair; a workflow continues after this timeout"`
	InstanceID    string         `split_words:"true" desc:"instance ID of the Argo controller for this namespace; if empty, it is detected from the templates' label and earlier workflows"`
	ReadyTimeout  time.Duration  `split_words:"true" desc:"readyTimeout parameter of a repair; if empty, the template's default is used"`
	TroubleAfter  time.Duration  `split_words:"true" desc:"troubleAfter parameter of a repair; if empty, the template's default is used"`
}

// Options configure one reconciliation.
type Options struct {
	Settings
	// Show receives the differences before they are repaired.
	Show func(drift.Report) error
	// Skip is the summary of a drift report whose repair has just failed. If this reconciliation produces the same
	// summary, it reports the drift but does not repair it. The field is for callers that have their own backoff.
	Skip string
	// Recorded remembers a watcher's last status write from one reconciliation to the next. In a network that spans
	// several clusters, this keeps two watchers from overwriting each other's status again and again. It is nil for a
	// single reconciliation.
	Recorded *LastStatusWrite
	// Memo has the results of a watcher's earlier reconciliations. It is nil unless events report the changes of what the nodes need.
	Memo *Memo
	// IsWatcher is true for the frequent reconciliations of a watcher, which read only some of the Secrets each time.
	IsWatcher bool
}

func (o Options) driftOptions(s *step.Session, state lock.HolderState, upgrades drift.Upgrades) drift.Options {
	return drift.Options{MaxChanges: o.Budget, DeadRunCause: state.RunEndReason, Token: state.Info.Token, Upgrades: upgrades,
		Now: s.Now(), IsContinuous: o.IsWatcher}
}

// Ending classifies the result of a reconciliation.
type Ending string

// The possible values of Ending.
const (
	InDesiredState Ending = "as-wanted" // there is no drift
	RunInProgress  Ending = "busy"      // a run is in progress
	DriftReported  Ending = "reported"  // there is drift, but no repair is allowed or needed
	Repaired       Ending = "repaired"  // the repair has succeeded
	RepairFailed   Ending = "failed"    // the repair did not succeed
)

// Outcome is the result of one reconciliation.
type Outcome struct {
	Ending   Ending
	Report   drift.Report
	Message  string // a one-line summary
	Workflow string // the name of the repair's Workflow; empty for a repair in this process
	Failure  error  // why the repair has failed

	// Waits is the time since which node drains have been blocked; zero while they are allowed.
	Waits time.Time
	// Unguarded is set if the PodDisruptionBudgets that block node drains could not be updated.
	Unguarded error

	snapshot *census.Census // the snapshot of the pods and the chain; nil if none could be taken
	token    int64          // the lock's fencing token on which the decision is based
	memo     *Memo
}

// Named values for the last argument of updateDrainGuard and of checkReturnedKeys, which says whether a run is in
// progress.
const (
	whileRunActive = true
	whileNoRun     = false
)

// ReconcileOnce compares the network with its desired state, and repairs it if necessary. It blocks node drains during the
// repair, and for as long as the chain cannot tolerate the loss of a validator.
func ReconcileOnce(ctx context.Context, s *step.Session, opts Options, runOperation OperationRunner) (Outcome, error) {
	s.TolerateUnreadableClusters = true
	opts.Memo = cmp.Or(opts.Memo, &Memo{})
	outcome, err := detectDrift(ctx, s, opts)
	outcome.memo = opts.Memo
	needsRepair := err == nil && outcome.Ending == ""
	outcome.updateDrainGuard(ctx, s, needsRepair)
	outcome.trackNeeds(ctx, s) // afterwards, because the drain guard reads the peers
	switch {
	case err != nil:
	case needsRepair:
		recordAttempt(ctx, s, outcome.Report.Work)
		before := s.Network.DeepCopy()
		err = runRepair(ctx, s, opts.Settings, runOperation, &outcome)
		recordUnstarted(ctx, s, before, outcome.Report, cmp.Or(err, outcome.Failure))
	// Suppose that a consensus key was moved out of a Secret, and a GitOps tool puts it back. The validator could then
	// double-sign at any moment, so search for such "returned" keys even during a run.
	case outcome.Ending == RunInProgress:
		err = checkReturnedKeys(ctx, s, whileRunActive)
	case outcome.Ending == InDesiredState && network.KeyReturned(s.Network) != "":
		outcome.Ending, outcome.Message = DriftReported, network.KeyReturned(s.Network)
	}
	return outcome, err
}

// detectDrift compares the network with its desired state, and reports the differences. If they need a repair, the Ending
// of the outcome is empty.
func detectDrift(ctx context.Context, s *step.Session, opts Options) (outcome Outcome, err error) {
	lockBefore, err := releaseDeadLock(ctx, s, &outcome)
	if err != nil {
		return outcome, err
	}
	if lockBefore.IsBusy() {
		return busyOutcome(lockBefore.Summary()), nil
	}
	if err := s.ReadNetwork(ctx); err != nil {
		return outcome, err
	}
	if s.Network, err = s.WaitForStableCount(ctx); err != nil {
		return outcome, err
	}
	if err := checkReturnedKeys(ctx, s, whileNoRun); err != nil {
		return outcome, err
	}
	layout, err := s.Workload.Layout(ctx)
	if err != nil {
		return outcome, err
	}
	// The error is ignored, because a network that lists too few validators is reported as drift.
	desired, _ := layout.ValidatorsForCount(int(network.TargetCount(s.Network, network.CountInputs{})))
	s.Layout, s.DesiredValidators = layout, desired
	// Resolve pending transactions first, so that the snapshot shows their effects. The error LockLost means that a run
	// has just started. It is ignored here, because the second read of the lock below detects that run.
	if err := staking.RemoveSettledTxs(ctx, s); err != nil && !fault.HasCode(err, fault.LockLost) {
		return outcome, err
	}
	outcome.snapshot, err = s.TakeCensus(ctx, census.Options{DesiredValidators: desired})
	if err != nil {
		return handleUnreachableChain(ctx, s, opts, outcome, lockBefore, err)
	}
	s.CompareAppHashes(ctx, outcome.snapshot)
	readDelegations(ctx, s, outcome.snapshot)
	s.RefreshKeyMismatches(ctx, outcome.snapshot, opts.secretsToRead(s.Network, outcome.snapshot.NodeStates))
	upgrades, err := upgrade.Check(ctx, s, outcome.snapshot)
	if err != nil {
		return outcome, err
	}
	s.ReadMeshForFollowerRestart(ctx, outcome.snapshot, outdatedFollowers(outcome.snapshot.NodeStates))
	restartFailures := checkRestarts(ctx, s, outcome.snapshot.NodeStates)
	// Read the lock again. If a run was active since the first read, the snapshot may show the network partly before
	// and partly after that run's changes, and must not be used.
	lockAfter, err := readLock(ctx, s, s.Network)
	if err != nil {
		return outcome, err
	}
	if lockAfter.IsBusy() || lockAfter.Info.Token != lockBefore.Info.Token || lockAfter.Info.IsHeld != lockBefore.Info.IsHeld {
		return busyOutcome(lockAfter.Summary()), nil
	}
	driftOptions := opts.driftOptions(s, lockAfter, upgrades)
	driftOptions.RestartFailures = restartFailures
	outcome.Report = drift.Find(s.Network, outcome.snapshot, driftOptions)
	writeStatus := func() error { return recordDrift(ctx, s, outcome.snapshot, outcome.Report, lockAfter.Info.Token) }
	if err := opts.Recorded.writeUnlessRepeated(s, partialViewFingerprint(outcome.snapshot, outcome.Report), writeStatus); err != nil {
		if fault.HasCode(err, fault.LockLost) {
			return busyOutcome("it started during this reconciliation"), nil
		}
		return outcome, err
	}
	annotateStatefulSets(ctx, s, outcome.snapshot.NodeStates, outcome.Report)
	trackConfigMaps(ctx, s, outcome.snapshot, opts.Memo)
	return decideRepair(s, opts, outcome, lockAfter)
}

// readDelegations reads the delegations of the validators that a repair might unstake: those that are not desired, or whose
// pods were scaled away. An error is only logged, because it must not delay other repairs, and a scale-down reads them again.
func readDelegations(ctx context.Context, s *step.Session, observed *census.Census) {
	remaining := s.DesiredValidators
	if observed.NodeStates.SharedStatefulSet != nil {
		remaining = remaining.Without(remaining.Without(observed.NodeStates.ExpectedValidators()))
	}
	if err := s.ReadDelegations(ctx, observed, plan.LeavingValidators(observed, remaining)); err != nil {
		s.Log.Warn("the delegations are unknown", "error", err)
	}
}

// releaseDeadLock releases the lock of a run that has ended or stopped renewing it, and returns the
// lock's state.
func releaseDeadLock(ctx context.Context, s *step.Session, outcome *Outcome) (state lock.HolderState, err error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return state, err
	}
	s.Network = n // updateDrainGuard and checkReturnedKeys need the network, even if a run holds the lock
	if state, err = readLock(ctx, s, n); err != nil {
		return state, err
	}
	if !state.Info.IsHeld && n.Status.LockHolder != "" { // the run may have ended between the two reads
		if n, err = s.Store.Get(ctx); err != nil {
			return state, err
		}
	}
	switch {
	case isLockAbandoned(s, n, state):
		// The holder may still be alive, so releaseAbandoned may wait a whole TTL for the lock. Block node drains first.
		if state.IsBusy() {
			outcome.updateDrainGuard(ctx, s, whileRunActive)
		}
		return releaseAbandoned(ctx, s, n, state)
	case hasStoppedRenewing(s, state):
		outcome.updateDrainGuard(ctx, s, whileRunActive)
		return releaseExpired(ctx, s, n, state)
	}
	return state, nil
}

// decideRepair reports the differences, and decides whether they are repaired now.
func decideRepair(s *step.Session, opts Options, outcome Outcome, state lock.HolderState) (Outcome, error) {
	report := outcome.Report
	if len(report.Differences) == 0 {
		outcome.Ending, outcome.Message = InDesiredState, report.Summary()
		return outcome, nil
	}
	if err := opts.Show(report); err != nil {
		return outcome, err
	}
	switch {
	case report.Backoff > 0, opts.Skip != "" && report.Summary() == opts.Skip:
		outcome.Ending, outcome.Message = DriftReported, "the repair has just failed and is retried later: "+report.Summary()
		return outcome, nil
	case report.Repair == nil:
		outcome.Ending, outcome.Message = DriftReported, fmt.Sprintf("%d differences, none repaired", len(report.Differences))
		if !report.BlockedReason.IsEmpty() {
			outcome.Message += ": " + report.BlockedReason.String()
		}
		return outcome, nil
	}
	outcome.token = max(state.Info.Token, s.Network.Status.Token, s.Network.Spec.Token)
	return outcome, nil
}

// handleUnreachableChain handles a reconciliation in which no chain node reports the chain's state. It records that in
// the status, and finds the interrupted operations that must continue regardless.
func handleUnreachableChain(ctx context.Context, s *step.Session, opts Options, outcome Outcome, state lock.HolderState, cause error) (Outcome, error) {
	nodeStates, listErr := s.Workload.List(ctx) // an interrupted operation continues even if this fails
	writeStatus := func() error { return recordUnreachable(ctx, s, cause, readSecretKeys(ctx, s, opts, nodeStates)) }
	if err := opts.Recorded.writeUnlessRepeated(s, "no census", writeStatus); err != nil {
		return outcome, errors.Join(cause, err)
	}
	if listErr == nil && canAnnotateForGitOps(ctx, s, nodeStates, state) {
		defer func() { annotateStatefulSets(ctx, s, nodeStates, outcome.Report) }()
	}
	if errors.Is(cause, census.ErrReset) {
		return outcome, cause // the chain was reset to a new genesis, so no operation on the previous chain may continue
	}
	upgrades, err := upgrade.Check(ctx, s, nil)
	if err != nil {
		s.Log.Warn("the state of upgrades is unknown", "error", err)
	}
	driftOptions := opts.driftOptions(s, state, upgrades)
	if listErr == nil && errors.Is(cause, census.ErrNoConsensusData) && fault.HasCode(cause, fault.Transient) {
		driftOptions.NodeStates = nodeStates
	}
	var resumes bool
	outcome.Report, resumes = drift.FindWithoutChain(s.Network, driftOptions)
	if !resumes {
		return outcome, cause
	}
	s.Log.Warn("no census could be taken", "error", cause)
	return decideRepair(s, opts, outcome, state)
}
