// Package reconciler detects drift, a difference between a network's desired and observed state, and starts its repair.
// It serves two steps: reconcile, which a CronJob runs, and watch, which runs continuously in a Deployment (the
// watcher).
package reconciler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Settings are what the CronJob and the watcher share.
type Settings struct {
	Budget        int           `default:"4" desc:"maximum number of validators that one repair may start, stop, stake or unstake; a larger repair is only reported"`
	RepairTimeout step.Limit    `split_words:"true" default:"200 blocks, at least 30m" desc:"how long to wait for a repair; a workflow continues after this timeout"`
	InstanceID    string        `split_words:"true" desc:"instance ID of the Argo controller for this namespace; if empty, it is detected from the templates' label and earlier workflows"`
	ReadyTimeout  time.Duration `split_words:"true" desc:"readyTimeout parameter of a repair; if empty, the template's default is used"`
	TroubleAfter  time.Duration `split_words:"true" desc:"troubleAfter parameter of a repair; if empty, the template's default is used"`
	Guard         step.Names    `desc:"comma-separated PodDisruptionBudgets that block evictions while the validator set cannot tolerate one; set by the drain-guard component"`
}

// Options configure one reconciliation.
type Options struct {
	Settings
	// ShowDrift receives the differences before they are repaired.
	Show func(drift.Report) error
	// SkipDriftSummary is the summary of a drift that must not be repaired now. It is for callers that have their own
	// backoff.
	Skip string
	// LastWrite holds a watcher's last status write between reconciliations; nil for a single reconciliation.
	Recorded *Recorded
	// IsWatcher is true for the frequent reconciliations of a watcher, which read only some Secrets.
	Watching bool
}

func (o Options) driftOptions(s *step.Session, state lock.Standing, upgrades drift.Upgrades) drift.Options {
	return drift.Options{Budget: o.Budget, Dead: state.Over, Token: state.Info.Token, Upgrades: upgrades, Now: s.Now(), Watching: o.Watching}
}

// OutcomeKind classifies the result of a reconciliation.
type Ending string

// The possible values of OutcomeKind.
const (
	AsWanted Ending = "as-wanted"
	Busy     Ending = "busy"     // a run is in progress
	Reported Ending = "reported" // there is drift, but no repair is allowed or needed
	Repaired Ending = "repaired"
	Failed   Ending = "failed" // the repair did not succeed
)

// Outcome is the result of one reconciliation.
type Outcome struct {
	Ending   Ending
	Report   drift.Report
	Message  string // one line
	Workflow string // the name of the repair's Workflow; empty for a repair in this process
	Failure  error  // of the repair

	// DrainsBlockedSince is the time since which node drains have been blocked; zero while they are allowed.
	Waits time.Time
	// DrainGuardErr is the error of the update of the PodDisruptionBudgets, if any.
	Unguarded error

	found *census.Census // the snapshot of the pods and the chain; nil if none could be taken
	token int64          // the lock's fencing token on which the decision is based
}

// The values of the parameter runInProgress of updateDrainGuard, and of duringRun of checkReturnedKeys.
const (
	whileRunActive = true
	whileNoRun     = false
)

// ReconcileOnce compares the network with its desired state, and repairs it if necessary. It blocks node drains during the
// repair, and for as long as the chain cannot tolerate the loss of a validator.
func Once(ctx context.Context, s *step.Session, opts Options, runOperation Operate) (Outcome, error) {
	s.Partial = true
	outcome, err := compare(ctx, s, opts)
	needsRepair := err == nil && outcome.Ending == ""
	outcome.guard(ctx, s, opts.Guard, needsRepair)
	switch {
	case err != nil:
	case needsRepair:
		recordAttempt(ctx, s, outcome.Report.Work)
		err = repair(ctx, s, opts.Settings, runOperation, &outcome)
	case outcome.Ending == Busy:
		err = checkKeys(ctx, s, whileRunActive)
	case outcome.Ending == AsWanted && network.KeyReturned(s.Network) != "":
		outcome.Ending, outcome.Message = Reported, network.KeyReturned(s.Network)
	}
	return outcome, err
}

// detectDrift compares the network with its desired state, and reports the differences. If they need a repair, the Kind
// of the outcome is empty.
func compare(ctx context.Context, s *step.Session, opts Options) (outcome Outcome, err error) {
	lockBefore, err := releaseDeadLock(ctx, s, opts, &outcome)
	if err != nil {
		return outcome, err
	}
	if lockBefore.Busy() {
		return busy(lockBefore.Line()), nil
	}
	if err := s.Read(ctx); err != nil {
		return outcome, err
	}
	if s.Network, err = s.Steady(ctx); err != nil {
		return outcome, err
	}
	if err := checkKeys(ctx, s, whileNoRun); err != nil {
		return outcome, err
	}
	order, err := s.Workload.Order(ctx)
	if err != nil {
		return outcome, err
	}
	desired, _ := order.First(int(network.Target(s.Network, network.Facts{}))) // if the network lists too few validators, that is reported as drift
	s.Order, s.Wanted = order, desired
	// Pending transactions are resolved first, so that the snapshot shows their effects. A run that has started in the
	// meantime is detected below.
	if err := staking.LearnOutcomes(ctx, s); err != nil && !fault.Is(err, fault.LockLost) {
		return outcome, err
	}
	outcome.found, err = s.Take(ctx, census.Options{Wanted: desired})
	if err != nil {
		return withoutCensus(ctx, s, opts, outcome, lockBefore, err)
	}
	s.CompareAppHashes(ctx, outcome.found)
	s.ReadSecretKeys(ctx, outcome.found, opts.secretsToRead(s.Network, outcome.found.Units))
	upgrades, err := upgrade.Check(ctx, s, outcome.found)
	if err != nil {
		return outcome, err
	}
	s.ReadMeshFor(ctx, outcome.found, outdatedFollowers(outcome.found.Units))
	restarts := checkRestarts(ctx, s, outcome.found.Units)
	// If a run was active in the meantime, the data read above mixes two states.
	lockAfter, err := readLock(ctx, s, s.Network)
	if err != nil {
		return outcome, err
	}
	if lockAfter.Busy() || lockAfter.Info.Token != lockBefore.Info.Token || lockAfter.Info.Held != lockBefore.Info.Held {
		return busy(lockAfter.Line()), nil
	}
	driftOptions := opts.driftOptions(s, lockAfter, upgrades)
	driftOptions.Restarts = restarts
	outcome.Report = drift.Find(s.Network, outcome.found, driftOptions)
	writeStatus := func() error { return recordDrift(ctx, s, outcome.found, outcome.Report, lockAfter.Info.Token) }
	if err := opts.Recorded.unlessRepeated(s, partialView(outcome.found, outcome.Report), writeStatus); err != nil {
		if fault.Is(err, fault.LockLost) {
			return busy("it started during this reconciliation"), nil
		}
		return outcome, err
	}
	annotateStatefulSets(ctx, s, outcome.found.Units, outcome.Report)
	return decideRepair(s, opts, outcome, lockAfter)
}

// releaseDeadLock releases the lock of a run that has ended or stopped renewing it, and returns the
// lock's state.
func releaseDeadLock(ctx context.Context, s *step.Session, opts Options, outcome *Outcome) (state lock.Standing, err error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return state, err
	}
	s.Network = n // the drain guard and the check of the keys need the network, even if a run holds the lock
	if state, err = readLock(ctx, s, n); err != nil {
		return state, err
	}
	if !state.Info.Held && n.Status.LockHolder != "" { // the run may have ended between the two reads
		if n, err = s.Store.Get(ctx); err != nil {
			return state, err
		}
	}
	switch {
	case abandoned(s, n, state):
		if state.Busy() { // block node drains, because the holder may be alive, and the wait for it lasts a TTL
			outcome.guard(ctx, s, opts.Guard, whileRunActive)
		}
		return releaseAbandoned(ctx, s, n, state)
	case stoppedRenewing(s, state):
		outcome.guard(ctx, s, opts.Guard, whileRunActive)
		return releaseExpired(ctx, s, n, state)
	}
	return state, nil
}

// decideRepair reports the differences, and decides whether they are repaired now.
func decideRepair(s *step.Session, opts Options, outcome Outcome, state lock.Standing) (Outcome, error) {
	report := outcome.Report
	if len(report.Differences) == 0 {
		outcome.Ending, outcome.Message = AsWanted, report.Summary()
		return outcome, nil
	}
	if err := opts.Show(report); err != nil {
		return outcome, err
	}
	switch {
	case report.Backoff > 0, opts.Skip != "" && report.Summary() == opts.Skip:
		outcome.Ending, outcome.Message = Reported, "the repair has just failed and is retried later: "+report.Summary()
		return outcome, nil
	case report.Repair == nil:
		outcome.Ending, outcome.Message = Reported, fmt.Sprintf("%d differences, none repaired", len(report.Differences))
		if !report.Blocked.Empty() {
			outcome.Message += ": " + report.Blocked.String()
		}
		return outcome, nil
	}
	outcome.token = max(state.Info.Token, s.Network.Status.Token, s.Network.Spec.Token)
	return outcome, nil
}

// handleUnreachableChain handles a reconciliation in which no chain node reports the chain's state. It records that in
// the status, and finds the interrupted operations that must continue regardless.
func withoutCensus(ctx context.Context, s *step.Session, opts Options, outcome Outcome, state lock.Standing, cause error) (Outcome, error) {
	units, listErr := s.Workload.List(ctx) // an interrupted operation continues even if this fails
	writeStatus := func() error { return recordUnreachable(ctx, s, cause, readSecretKeys(ctx, s, opts, units)) }
	if err := opts.Recorded.unlessRepeated(s, "no census", writeStatus); err != nil {
		return outcome, errors.Join(cause, err)
	}
	if listErr == nil && stillIdle(ctx, s, units, state) {
		defer func() { annotateStatefulSets(ctx, s, units, outcome.Report) }()
	}
	if errors.Is(cause, census.ErrReset) {
		return outcome, cause // any interrupted operation belongs to the previous chain
	}
	upgrades, err := upgrade.Check(ctx, s, nil)
	if err != nil {
		s.Log.Warn("the state of upgrades is unknown", "error", err)
	}
	driftOptions := opts.driftOptions(s, state, upgrades)
	if listErr == nil && errors.Is(cause, census.ErrNoWitness) && fault.Is(cause, fault.Transient) {
		driftOptions.Units = units
	}
	var resumes bool
	outcome.Report, resumes = drift.Resume(s.Network, driftOptions)
	if !resumes {
		return outcome, cause
	}
	s.Log.Warn("no census could be taken", "error", cause)
	return decideRepair(s, opts, outcome, state)
}
