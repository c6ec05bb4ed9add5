// Package reconcile is the step that detects drift and starts its repair.
//
// A network without drift costs one log line and no write. A busy lock is not a failure, because
// another run is in progress. The step starts at most one repair, based on facts that no other run
// has changed since. It reports drift that it may not repair. The repair is a workflow in the
// namespace. If no Argo controller runs the workflow, the same steps run in this process, with the
// same rules. The step releases the lock of a run that has ended, or that has not renewed it for the
// TTL, such as one on a lost Kubernetes node. If no ValidatorNetwork exists
// yet, the step succeeds without an effect. It does not guarantee that the network has the desired
// state afterwards: the CronJob and the watcher reconcile again.
//
// If the validators' PodDisruptionBudgets are configured, the step blocks node drains while a run
// is in progress, and while the validator set cannot tolerate an eviction.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"os"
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

// Settings are what the schedule and the watcher share.
type Settings struct {
	Budget        int           `default:"4" desc:"maximum number of validators that one repair may start, stop, stake or unstake; a larger repair is only reported"`
	RepairTimeout step.Limit    `split_words:"true" default:"200 blocks, at least 30m" desc:"how long to wait for a repair; a workflow continues after this timeout"`
	InstanceID    string        `split_words:"true" desc:"instance ID of the Argo controller for this namespace; if empty, it is detected from the templates' label and earlier workflows"`
	ReadyTimeout  time.Duration `split_words:"true" desc:"readyTimeout parameter of a repair; if empty, the template's default is used"`
	TroubleAfter  time.Duration `split_words:"true" desc:"troubleAfter parameter of a repair; if empty, the template's default is used"`
	Guard         step.Names    `desc:"comma-separated PodDisruptionBudgets that block evictions while the validator set cannot tolerate one; set by the drain-guard component"`
}

// Options of one look.
type Options struct {
	Settings
	// Show is told the differences before they are repaired.
	Show func(drift.Report) error
	// Skip is the summary of a drift whose repair has just failed: it is not tried.
	Skip string
}

// Config of the step.
type Config struct {
	step.Common
	Settings
}

// Step is reconcile.
var Step = step.New("reconcile", "detect drift and repair it according to the network's drift policy", reconcile, step.OnCluster)

func reconcile(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if err := s.Find(ctx); errors.Is(err, network.ErrNone) {
		return step.Result{Message: fmt.Sprintf("nothing to do yet: %s in namespace %s", network.ErrNone, s.Clients.Namespace)}, nil
	} else if err != nil {
		return step.Result{}, err
	}
	o, err := Once(ctx, s, Options{Settings: c.Settings, Show: func(r drift.Report) error { return r.Write(os.Stdout) }})
	if err != nil {
		return step.Result{}, err
	}
	res := step.Result{Message: o.Message, Outputs: map[string]string{"outcome": string(o.Ending), "drift": fmt.Sprint(len(o.Report.Differences))}}
	if o.Workflow != "" {
		res.Outputs["workflow"] = o.Workflow
	}
	return res, errors.Join(o.Failure, o.Unguarded)
}

// Ending is how one look at the network ended.
type Ending string

// The endings.
const (
	AsWanted Ending = "as-wanted"
	Busy     Ending = "busy"     // a run is at work
	Reported Ending = "reported" // there is drift, and nothing may be or needs to be done
	Repaired Ending = "repaired"
	Failed   Ending = "failed" // the repair didn't succeed
)

// Outcome of one look.
type Outcome struct {
	Ending   Ending
	Report   drift.Report
	Message  string // one line
	Workflow string // that repaired; empty for a repair in this process
	Failure  error  // of the repair

	// Waits is since when node drains have to wait; zero when they may take a validator.
	Waits time.Time
	// Unguarded is why node drains aren't guarded as they should be.
	Unguarded error

	found *census.Census // nil when nobody could tell, or nobody was asked
	token int64          // that the decision was made upon
}

// Once looks at the network once, and repairs it if need be. Meanwhile, and as long as the set
// can spare no validator, node drains have to wait.
func Once(ctx context.Context, s *step.Session, c Options) (Outcome, error) {
	o, err := look(ctx, s, c)
	repairs := err == nil && o.Ending == ""
	o.guard(ctx, s, c.Guard, repairs)
	if repairs {
		err = repair(ctx, s, c.Settings, &o)
	}
	return o, err
}

// look compares the network with what it should be, and tells the differences. Without an
// ending there is something to repair.
func look(ctx context.Context, s *step.Session, c Options) (o Outcome, err error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return o, err
	}
	before, err := lockStanding(ctx, s, n)
	if err != nil {
		return o, err
	}
	if abandoned(s, n, before) {
		if before.Busy() { // the holder may be alive, and the wait lasts a TTL
			o.guard(ctx, s, c.Guard, true)
		}
		if before, err = releaseAbandoned(ctx, s, n, before); err != nil {
			return o, err
		}
	} else if silent(s, before) {
		o.guard(ctx, s, c.Guard, true)
		if before, err = releaseSilent(ctx, s, n, before); err != nil {
			return o, err
		}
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
	order, err := s.Workload.Order(ctx)
	if err != nil {
		return o, err
	}
	wanted, _ := order.First(int(network.Target(s.Network, network.Facts{}))) // too few names are told as drift
	s.Order, s.Wanted = order, wanted
	// Before the census, which then shows their effects. A run that has started is noticed below.
	if err := staking.LearnOutcomes(ctx, s); err != nil && !fault.Is(err, fault.LockLost) {
		return o, err
	}
	o.found, err = s.Take(ctx, census.Options{Wanted: wanted})
	if err != nil {
		return withoutCensus(ctx, s, c, o, before, err)
	}
	s.CompareAppHashes(ctx, o.found)
	upgrades, err := upgrade.Check(ctx, s, o.found)
	if err != nil {
		return o, err
	}
	// A run that worked meanwhile makes what was read a mixture of two states.
	after, err := lockStanding(ctx, s, s.Network)
	if err != nil {
		return o, err
	}
	if after.Busy() || after.Info.Token != before.Info.Token || after.Info.Held != before.Info.Held {
		return busy(after.Line()), nil
	}
	o.Report = drift.Find(s.Network, o.found, drift.Options{Budget: c.Budget, Dead: after.Over, Token: after.Info.Token, Upgrades: upgrades})
	if err := recordDrift(ctx, s, o.found, o.Report, after.Info.Token); err != nil {
		if fault.Is(err, fault.LockLost) {
			return busy("it started during this reconciliation"), nil
		}
		return o, err
	}
	return toRepair(s, c, o, after)
}

// toRepair tells the differences, and decides whether they are repaired now.
func toRepair(s *step.Session, c Options, o Outcome, is lock.Standing) (Outcome, error) {
	r := o.Report
	if len(r.Differences) == 0 {
		o.Ending, o.Message = AsWanted, r.Summary()
		return o, nil
	}
	if err := c.Show(r); err != nil {
		return o, err
	}
	switch {
	case c.Skip != "" && r.Summary() == c.Skip:
		o.Ending, o.Message = Reported, "the repair has just failed and is retried later: "+r.Summary()
		return o, nil
	case r.Repair == nil:
		o.Ending, o.Message = Reported, fmt.Sprintf("%d differences, none repaired", len(r.Differences))
		if r.Blocked != "" {
			o.Message += ": " + r.Blocked
		}
		return o, nil
	}
	o.token = max(is.Info.Token, s.Network.Status.Token, s.Network.Spec.Token)
	return o, nil
}

// withoutCensus records that the nodes do not show the chain's state, and finds the accepted work
// that must continue regardless.
func withoutCensus(ctx context.Context, s *step.Session, c Options, o Outcome, is lock.Standing, cause error) (Outcome, error) {
	if err := recordUnreachable(ctx, s, cause); err != nil {
		return o, errors.Join(cause, err)
	}
	upgrades, err := upgrade.Check(ctx, s, nil)
	if err != nil {
		s.Log.Warn("the state of upgrades is unknown", "error", step.Line(err))
	}
	var resumes bool
	if o.Report, resumes = drift.Resume(s.Network, drift.Options{Dead: is.Over, Token: is.Info.Token, Upgrades: upgrades}); !resumes {
		return o, cause
	}
	s.Log.Warn("no census could be taken", "error", step.Line(cause))
	return toRepair(s, c, o, is)
}
