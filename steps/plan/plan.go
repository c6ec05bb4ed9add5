// Package plan prints what an operation will do. It refuses an operation that would endanger the
// network, before anything is changed.
//
// If the run holds the network's lock, the step first completes or reverts the restarts and key changes that earlier
// runs left unfinished. It also waits for the outcome of those runs' transactions, unless the chain is halted. A scale-up
// also starts the missing pods of staked validators, even if its plan is refused, because those validators are missing blocks. Apart
// from that, a refused plan changes nothing. An accepted plan is recorded as the network's desired state. A dry run
// takes no lock and records nothing.
package plan

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/resync"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/roll"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/rotate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/unjail"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	upgrade.Target
	resync.Source
	readiness.Timeouts
	Yes          bool                   `desc:"for a resync: confirms that the previous chain data is deleted"`
	Outdated     bool                   `desc:"for a roll: restart only the nodes whose pod template or ConfigMaps have changed"`
	NoRollback   bool                   `split_words:"true" desc:"for a roll: keep the new pod template on a validator that does not sign with it, for releases that migrate data"`
	AtOnce       operation.RestartLimit `split_words:"true" default:"1" desc:"for a roll: maximum number of concurrent restarts, or auto"`
	OldIsStopped bool                   `split_words:"true" desc:"for a handover: confirms that the remote signer that had the key is stopped and cannot sign again"`
	WithoutFence bool                   `split_words:"true" desc:"for a handover to another network: confirms it although the source's pod cannot be kept from loading the key again"`
	To           string                 `desc:"for a handover: the member cluster to which the validator moves"`
	Floor        int                    `desc:"for a handover to this network: the minimum signing height that the source network printed; if unset, the node runs without the key"`

	AbandonDelegations bool `split_words:"true" desc:"confirms the removal of validators with delegations of other accounts"`
}

func (c Config) planningOptions() planning.Options {
	return planning.Options{Timeouts: c.Timeouts, Finishers: operations.Finishers}
}

// Step is the plan command.
var Step = step.New("plan", "print the operation's plan, and refuse the operation if it endangers the network", dispatch, step.RequiresLockExceptInDryRun)

// planner plans one operation, and records the plan if the run holds the lock.
type planner func(context.Context, *step.Session, Config) (step.Result, error)

// planners has an entry for each operation of internal/operation. Every operation must first finish the work that
// earlier runs have left. The planners that are not wrapped in finishPendingThen do that themselves.
var planners = map[operation.Name]planner{
	operation.ScaleUp:   finishPendingThen(planScale),
	operation.ScaleDown: finishPendingThen(planScale),
	operation.Remove:    finishPendingThen(planScale),
	operation.Replace:   finishPendingThen(planScale),
	operation.Roll:      planRoll,
	operation.Upgrade:   planUpgrade,
	operation.Handover:  finishPendingThen(planHandover),
	operation.Rotate:    finishPendingThen(planRotation),
	operation.Unjail:    finishPendingThen(planUnjail),
	operation.Resync:    planResync,
	operation.Recover:   planRecovery,
}

func dispatch(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	planOperation, ok := planners[s.Common.Operation]
	if !ok {
		return step.Result{}, fmt.Errorf("operation %q has no planner", s.Common.Operation)
	}
	return planOperation(ctx, s, cfg)
}

// finishPendingThen returns a planner that first finishes the restarts and key changes that earlier runs have left, and
// then calls next. If the run was started only to resume an operation that restarts pods, there is nothing to plan, and
// next is not called.
func finishPendingThen(next planner) planner {
	return func(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
		if s.Common.Resume && operation.Get(s.Common.Operation).Restarts {
			return planning.FinishPendingOnly(ctx, s, cfg.planningOptions())
		}
		if _, err := planning.FinishPending(ctx, s, cfg.planningOptions()); err != nil {
			return step.Result{}, err
		}
		return next(ctx, s, cfg)
	}
}

func planScale(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return membership.Plan(ctx, s, cfg.planningOptions(), cfg.AbandonDelegations)
}

func planRoll(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return roll.Plan(ctx, s, cfg.planningOptions(), roll.Request{AtOnce: cfg.AtOnce, NoRollback: cfg.NoRollback, OnlyOutdated: cfg.Outdated})
}

func planUpgrade(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return upgrade.Plan(ctx, s, cfg.planningOptions(), cfg.Target)
}

func planHandover(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return handover.Plan(ctx, s, handover.Request{Floor: int64(cfg.Floor), OldIsStopped: cfg.OldIsStopped, WithoutFence: cfg.WithoutFence, To: cfg.To})
}

func planRotation(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	return rotate.Plan(ctx, s)
}

func planUnjail(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	return unjail.Plan(ctx, s)
}

func planResync(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return resync.Plan(ctx, s, cfg.planningOptions(), cfg.Source, cfg.Yes)
}

func planRecovery(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return recovery.Plan(ctx, s, cfg.planningOptions(), cfg.Image)
}
