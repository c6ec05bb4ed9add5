// Package plan is the step that says what an operation will do, and refuses one
// that would endanger the network, before anything is changed.
//
// Under the lock it first completes or reverts the restarts and key changes that earlier runs
// have left unfinished. Apart from that, a refused plan changes nothing, and an accepted one is
// recorded as the network's desired state. With dryRun it works without the lock and records
// nothing.
package plan

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/waitready"
)

// Config of the step.
type Config struct {
	step.Common
	awaitheight.Target
	waitready.Patience
	NoRollback   bool `split_words:"true" desc:"of a roll: true keeps a new pod template on a validator that does not sign with it, for releases that migrate data"`
	AtOnce       int  `split_words:"true" default:"1" desc:"of a roll: most validators to restart at once"`
	OldIsStopped bool `split_words:"true" desc:"of a handover: true when a remote signer had the key, and you made sure that it never signs again"`
	Floor        int  `desc:"of a handover to this network: the height that all signatures of the old one are below, as it has told; the node runs without the key when empty"`
}

// Step is plan.
var Step = step.New("plan", "say what the operation will do, and refuse it if it endangers the network", judge, step.UnderLockOrDry)

func judge(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if s.Common.Operation == step.Upgrade {
		return planUpgrade(ctx, s, cfg)
	}
	var reverted error
	if s.Held != nil {
		var err error
		if reverted, err = transition.FinishPending(ctx, s, cfg.Patience); err != nil {
			return step.Result{}, err
		}
	}
	switch op := s.Common.Operation; {
	case op == step.Roll:
		return planRoll(ctx, s, cfg, reverted)
	case s.Common.Resume && plan.Restarts(string(op)):
		if reverted != nil {
			return step.Result{}, reverted
		}
		return nothingToDo(ctx, s, "no transition is pending")
	case op == step.Handover:
		return judgeHandover(ctx, s, cfg)
	case op == step.Rotate:
		return judgeRotation(ctx, s)
	}
	return planScale(ctx, s)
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
	return step.Result{Message: summary(p), Outputs: map[string]string{"plan": string(b)}}, nil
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
		if pod := u.Each[change.Ordinal].Pod; pod != nil && (p.Rolling.Upgrade == nil || !p.Rolling.Upgrade.Itself) {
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
	b, err := json.Marshal(short)
	if err == nil && len(b) > plan.MaxRecord {
		short.Changes, short.Batches = nil, nil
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

func summary(p *plan.Plan) string {
	if p.Rolling != nil && p.Rolling.Upgrade != nil {
		return fmt.Sprintf("upgrade at height %d: %s to get the new program", p.Rolling.Upgrade.Height, plan.Count(len(p.Changes), "validator"))
	}
	if p.Key != "" {
		return fmt.Sprintf("new consensus key %s for %s", p.Key, p.Changes[0].Pod)
	}
	if p.Rolling != nil {
		return fmt.Sprintf("roll: %s to restart", plan.Count(len(p.Changes), "validator"))
	}
	if p.Moving != nil {
		return "handover of the key of " + p.Changes[0].Pod
	}
	if p.Empty() {
		return fmt.Sprintf("nothing to do: %d validators run and are in consensus", p.Replicas)
	}
	return fmt.Sprintf("%s from %d to %d: %s to start, %s in %s, %s to stop", p.Operation, p.Replicas, p.Wanted,
		plan.Count(len(p.Added), "pod"), plan.Count(len(p.Changes), "transaction"), plan.Count(len(p.Batches), "batch"), plan.Count(len(p.Removed), "pod"))
}
