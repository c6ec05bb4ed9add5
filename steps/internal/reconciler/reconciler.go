// Package reconciler detects drift and starts its repair, for the steps reconcile and watch.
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
	// Show receives the differences before they are repaired.
	Show func(drift.Report) error
	// Skip is the summary of a drift that must not be repaired now. It serves callers that have their own backoff.
	Skip string
	// Recorded holds a watcher's last status write between reconciliations; nil for a single reconciliation.
	Recorded *Recorded
	// Watching is true for the frequent reconciliations of a watcher, which read only some Secrets.
	Watching bool
}

func (c Options) driftOptions(s *step.Session, state lock.Standing, upgrades drift.Upgrades) drift.Options {
	return drift.Options{Budget: c.Budget, Dead: state.Over, Token: state.Info.Token, Upgrades: upgrades, Now: s.Now(), Watching: c.Watching}
}

// Ending is how a reconciliation ended.
type Ending string

// The possible values of Ending.
const (
	AsWanted Ending = "as-wanted"
	Busy     Ending = "busy"     // a run is in progress
	Reported Ending = "reported" // there is drift, and nothing may be or needs to be done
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

	// Waits is the time since which node drains have been blocked; zero while they are allowed.
	Waits time.Time
	// Unguarded is the error of the update of the PodDisruptionBudgets, if any.
	Unguarded error

	found *census.Census // the snapshot of the pods and the chain; nil if none could be taken
	token int64          // the lock's fencing token on which the decision is based
}

// Once compares the network with its desired state, and repairs it if necessary. It blocks node drains during the
// repair, and for as long as the chain cannot tolerate the loss of a validator.
func Once(ctx context.Context, s *step.Session, c Options, operate Operate) (Outcome, error) {
	s.Partial = true
	o, err := compare(ctx, s, c)
	repairs := err == nil && o.Ending == ""
	o.guard(ctx, s, c.Guard, repairs)
	switch {
	case err != nil:
	case repairs:
		recordAttempt(ctx, s, o.Report.Work)
		err = repair(ctx, s, c.Settings, operate, &o)
	case o.Ending == Busy:
		err = checkKeys(ctx, s, true)
	case o.Ending == AsWanted && network.KeyReturned(s.Network) != "":
		o.Ending, o.Message = Reported, network.KeyReturned(s.Network)
	}
	return o, err
}

// compare compares the network with its desired state, and reports the differences. An outcome
// without an ending needs a repair.
func compare(ctx context.Context, s *step.Session, c Options) (o Outcome, err error) {
	before, err := releaseDeadLock(ctx, s, c, &o)
	if err != nil {
		return o, err
	}
	if before.Busy() {
		return busy(before.Line()), nil
	}
	if err := s.Read(ctx); err != nil {
		return o, err
	}
	if s.Network, err = s.Steady(ctx); err != nil {
		return o, err
	}
	if err := checkKeys(ctx, s, false); err != nil {
		return o, err
	}
	order, err := s.Workload.Order(ctx)
	if err != nil {
		return o, err
	}
	wanted, _ := order.First(int(network.Target(s.Network, network.Facts{}))) // too few names are reported as drift
	s.Order, s.Wanted = order, wanted
	// Pending transactions are resolved first, so that the snapshot shows their effects. A run that has started in the
	// meantime is detected below.
	if err := staking.LearnOutcomes(ctx, s); err != nil && !fault.Is(err, fault.LockLost) {
		return o, err
	}
	o.found, err = s.Take(ctx, census.Options{Wanted: wanted})
	if err != nil {
		return withoutCensus(ctx, s, c, o, before, err)
	}
	s.CompareAppHashes(ctx, o.found)
	s.ReadSecretKeys(ctx, o.found, c.secretsToRead(s.Network, o.found.Units))
	upgrades, err := upgrade.Check(ctx, s, o.found)
	if err != nil {
		return o, err
	}
	s.ReadMeshFor(ctx, o.found, outdatedFollowers(o.found.Units))
	restarts := checkRestarts(ctx, s, o.found.Units)
	// If a run was active in the meantime, the data read above mixes two states.
	after, err := readLock(ctx, s, s.Network)
	if err != nil {
		return o, err
	}
	if after.Busy() || after.Info.Token != before.Info.Token || after.Info.Held != before.Info.Held {
		return busy(after.Line()), nil
	}
	options := c.driftOptions(s, after, upgrades)
	options.Restarts = restarts
	o.Report = drift.Find(s.Network, o.found, options)
	record := func() error { return recordDrift(ctx, s, o.found, o.Report, after.Info.Token) }
	if err := c.Recorded.unlessRepeated(s, partialView(o.found, o.Report), record); err != nil {
		if fault.Is(err, fault.LockLost) {
			return busy("it started during this reconciliation"), nil
		}
		return o, err
	}
	annotateStatefulSets(ctx, s, o.found.Units, o.Report)
	return decideRepair(s, c, o, after)
}

// releaseDeadLock releases the lock of a run that has ended or stopped renewing it, and returns the
// lock's state.
func releaseDeadLock(ctx context.Context, s *step.Session, c Options, o *Outcome) (state lock.Standing, err error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return state, err
	}
	s.Network = n // for the guard and the check of the keys, also if a run holds the lock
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
		if state.Busy() { // the holder may be alive, and the wait lasts a TTL
			o.guard(ctx, s, c.Guard, true)
		}
		return releaseAbandoned(ctx, s, n, state)
	case stoppedRenewing(s, state):
		o.guard(ctx, s, c.Guard, true)
		return releaseExpired(ctx, s, n, state)
	}
	return state, nil
}

// decideRepair reports the differences, and decides whether they are repaired now.
func decideRepair(s *step.Session, c Options, o Outcome, state lock.Standing) (Outcome, error) {
	r := o.Report
	if len(r.Differences) == 0 {
		o.Ending, o.Message = AsWanted, r.Summary()
		return o, nil
	}
	if err := c.Show(r); err != nil {
		return o, err
	}
	switch {
	case r.Backoff > 0, c.Skip != "" && r.Summary() == c.Skip:
		o.Ending, o.Message = Reported, "the repair has just failed and is retried later: "+r.Summary()
		return o, nil
	case r.Repair == nil:
		o.Ending, o.Message = Reported, fmt.Sprintf("%d differences, none repaired", len(r.Differences))
		if !r.Blocked.Empty() {
			o.Message += ": " + r.Blocked.String()
		}
		return o, nil
	}
	o.token = max(state.Info.Token, s.Network.Status.Token, s.Network.Spec.Token)
	return o, nil
}

// withoutCensus handles a reconciliation in which no node reports the chain's state. It records that in the status,
// and finds the interrupted operations that must continue regardless.
func withoutCensus(ctx context.Context, s *step.Session, c Options, o Outcome, state lock.Standing, cause error) (Outcome, error) {
	units, listErr := s.Workload.List(ctx) // an interrupted operation continues even if this fails
	record := func() error { return recordUnreachable(ctx, s, cause, readSecretKeys(ctx, s, c, units)) }
	if err := c.Recorded.unlessRepeated(s, "no census", record); err != nil {
		return o, errors.Join(cause, err)
	}
	if listErr == nil && stillIdle(ctx, s, units, state) {
		defer func() { annotateStatefulSets(ctx, s, units, o.Report) }()
	}
	if errors.Is(cause, census.ErrReset) {
		return o, cause // any interrupted operation belongs to the previous chain
	}
	upgrades, err := upgrade.Check(ctx, s, nil)
	if err != nil {
		s.Log.Warn("the state of upgrades is unknown", "error", err)
	}
	options := c.driftOptions(s, state, upgrades)
	if listErr == nil && errors.Is(cause, census.ErrNoWitness) && fault.Is(cause, fault.Transient) {
		options.Units = units
	}
	var resumes bool
	o.Report, resumes = drift.Resume(s.Network, options)
	if !resumes {
		return o, cause
	}
	s.Log.Warn("no census could be taken", "error", cause)
	return decideRepair(s, c, o, state)
}
