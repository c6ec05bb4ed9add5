// Package plan prints what an operation will do. It refuses an operation that would endanger the
// network, before anything is changed.
//
// Under the lock it first completes or reverts the restarts and key changes that earlier runs
// left unfinished, and waits for the outcome of their transactions unless the chain is halted.
// Apart from that, a refused plan changes nothing, and an accepted plan is recorded as the
// network's desired state. A dry run takes no lock and records nothing.
package plan

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/resync"
)

// Config of the step.
type Config struct {
	step.Common
	awaitheight.Target
	resync.Source
	readiness.Patience
	Yes          bool             `desc:"for a resync: confirms that the previous chain data is deleted"`
	NoRollback   bool             `split_words:"true" desc:"for a roll: keep the new pod template on a validator that does not sign with it, for releases that migrate data"`
	AtOnce       operation.AtOnce `split_words:"true" default:"1" desc:"for a roll: maximum number of concurrent restarts, or auto"`
	OldIsStopped bool             `split_words:"true" desc:"for a handover: confirms that the remote signer that had the key is stopped and cannot sign again"`
	Floor        int              `desc:"for a handover to this network: the minimum signing height that the source network printed; if unset, the node runs without the key"`

	AbandonDelegations bool `split_words:"true" desc:"confirms a removal in a network with spec.safety.protectDelegations"`
}

// Step is plan.
var Step = step.New("plan", "print the operation's plan, and refuse the operation if it endangers the network", dispatch, step.UnderLockOrDry)

// planner plans one operation, and records the plan if the run holds the lock.
type planner func(context.Context, *step.Session, Config) (step.Result, error)

// planners has an entry for each operation in the table. Those without afterPending handle pending
// transitions themselves.
var planners = map[operation.Name]planner{
	operation.ScaleUp:   afterPending(planScale),
	operation.ScaleDown: afterPending(planScale),
	operation.Remove:    afterPending(planScale),
	operation.Replace:   afterPending(planScale),
	operation.Roll:      planRoll,
	operation.Upgrade:   planUpgrade,
	operation.Handover:  afterPending(planHandover),
	operation.Rotate:    afterPending(planRotation),
	operation.Unjail:    afterPending(planUnjail),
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

// finishPending completes or reverts pending transitions, and waits for transactions in flight, if
// the run holds the lock. reverted is the error of a transition that was rolled back.
func finishPending(ctx context.Context, s *step.Session, cfg Config) (reverted, err error) {
	if s.Held == nil {
		return nil, nil
	}
	if err := staking.LearnOutcomes(ctx, s); err != nil {
		return nil, err
	}
	// The transitions come first, because their validators may be missing blocks.
	if reverted, err = transition.FinishPending(ctx, s, cfg.Patience); err != nil {
		return reverted, err
	}
	return reverted, staking.AwaitInFlightUnlessHalted(ctx, s)
}

// afterPending runs a planner once no transition is pending. A run that only resumes a restart has
// nothing left to do then.
func afterPending(next planner) planner {
	return func(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
		if s.Common.Resume && operation.Of(s.Common.Operation).Restarts {
			return resume(ctx, s, cfg)
		}
		if _, err := finishPending(ctx, s, cfg); err != nil {
			return step.Result{}, err
		}
		return next(ctx, s, cfg)
	}
}

// resume only finishes the pending transitions.
func resume(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	reverted, err := finishPending(ctx, s, cfg)
	if err := cmp.Or(err, reverted); err != nil {
		return step.Result{}, err
	}
	return nothingToDo(ctx, s, "no transition is pending")
}

// nothingToDo records an empty plan, so that the later steps do not act on an earlier run's.
func nothingToDo(ctx context.Context, s *step.Session, why string) (res step.Result, err error) {
	if s.Held != nil {
		err = recordPlan(ctx, s, &plan.Plan{Operation: string(s.Common.Operation)})
	}
	return step.Result{Message: "nothing to do: " + why}, err
}

// show prints a plan.
func show(s *step.Session, p *plan.Plan) (step.Result, error) {
	if err := p.Write(s.Out); err != nil {
		return step.Result{}, fmt.Errorf("write plan: %w", err)
	}
	b, err := json.Marshal(p)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode plan: %w", err)
	}
	return step.Result{Message: p.Summary(), Outputs: map[string]string{"plan": string(b)}}, nil
}

// accept prints a plan of restarts. Under the lock it checks the permission to delete each pod,
// and records the plan.
func accept(ctx context.Context, s *step.Session, p *plan.Plan) (step.Result, error) {
	res, err := show(s, p)
	if err != nil || s.Held == nil {
		return res, err
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	for _, change := range p.Changes {
		if pod := u.Each[change.Ordinal].Pod; pod != nil && (p.Rolling == nil || p.Rolling.Upgrade == nil || !p.Rolling.Upgrade.Itself) {
			if err := s.Workload.MayRestart(ctx, pod); err != nil {
				return step.Result{}, err
			}
		}
	}
	if err := recordPlan(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	if !p.Empty() {
		s.Event(ctx, network.Normal, "Planned", res.Message)
	}
	return res, nil
}

// recordPlan stores the plan with the operation; of a plan that is too long for the
// record, without its details.
func recordPlan(ctx context.Context, s *step.Session, p *plan.Plan) error {
	short := *p
	short.Domains = nil
	b, err := json.Marshal(short)
	if err == nil && len(b) > plan.MaxRecord {
		short.Changes, short.Batches, short.Delegations = nil, nil, nil
		b, err = json.Marshal(short)
	}
	if err == nil && len(b) > plan.MaxRecord {
		short.Added, short.Removed = nil, nil
		b, err = json.Marshal(short)
	}
	if err != nil {
		return fmt.Errorf("encode plan: %w", err)
	}
	s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.Planned(n, s.Common.RunUID, string(b))
	})
	return err
}
