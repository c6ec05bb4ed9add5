// Package plan is the step that says what an operation will do, and refuses one
// that would endanger the network, before anything is changed.
//
// It guarantees that a refused plan changed nothing, and that an accepted one
// is recorded as the network's wish. With dryRun it works without the lock and
// records nothing.
package plan

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/network"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/workload"
	"github.com/rollcall-dev/rollcall/steps/awaitheight"
)

// Config of the step.
type Config struct {
	step.Common
	awaitheight.Target
	AtOnce       int  `split_words:"true" default:"1" desc:"of a roll: most validators to restart at once"`
	OldIsStopped bool `split_words:"true" desc:"of a handover: true when a remote signer had the key, and you made sure that it never signs again"`
	Floor        int  `desc:"of a handover to this network: the height that all signatures of the old one are below, as it has told; the node runs without the key when empty"`
}

// Step is plan.
var Step = step.New("plan", "say what the operation will do, and refuse it if it endangers the network", judge, step.UnderLockOrDry)

func judge(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	switch s.Common.Operation {
	case step.Roll:
		return judgeRoll(ctx, s, cfg.AtOnce)
	case step.Upgrade:
		p, err := awaitheight.Plan(ctx, s, cfg.Target)
		if err != nil {
			return step.Result{}, err
		}
		return accept(ctx, s, p)
	case step.Handover:
		return judgeHandover(ctx, s, cfg)
	case step.Rotate:
		return judgeRotation(ctx, s)
	}
	return planScale(ctx, s)
}

// show prints a plan.
func show(p *plan.Plan) (step.Result, error) {
	if err := p.Write(os.Stdout); err != nil {
		return step.Result{}, fmt.Errorf("write plan: %w", err)
	}
	b, err := json.Marshal(p)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode plan: %w", err)
	}
	return step.Result{Message: summary(p), Outputs: map[string]string{"plan": string(b)}}, nil
}

// judgeRoll plans the restart of validators, which changes nobody's stake.
func judgeRoll(ctx context.Context, s *step.Session, atOnce int) (step.Result, error) {
	c, err := look(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	var r plan.Rolling
	if b := before.Rolling; b != nil && (s.Common.Resume || b.Run == s.Common.RunUID) {
		r = b.Rest(c) // another pod of this run may have restarted some already
	} else {
		names := s.Common.Names
		if s.Common.Resume && before.Asked != nil {
			names = before.Asked.Names
		}
		var named workload.Wanted
		for _, name := range names {
			o, _ := s.Order.Ordinal(name) // it is there: see Session.Choose
			named = named.And(workload.Wanted{o})
		}
		r = plan.StartRoll(c, s.Wanted, named, b)
	}
	r.Run = s.Common.RunUID
	p, err := plan.MakeRoll(s.Network, c, r, atOnce)
	if err != nil {
		return step.Result{}, err
	}
	return accept(ctx, s, p)
}

// accept shows a plan of restarts and, under the lock, records it, unless this run may restart
// nobody.
func accept(ctx context.Context, s *step.Session, p *plan.Plan) (step.Result, error) {
	res, err := show(p)
	if err != nil || s.Held == nil || p.Empty() {
		return res, err
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	for _, o := range p.Rolling.Ordinals {
		if pod := u.Each[o].Pod; pod != nil {
			if err := s.Workload.MayRestart(ctx, pod); err != nil {
				return step.Result{}, err
			}
			break
		}
	}
	if err := recordPlan(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	s.Event(ctx, network.Normal, "Planned", res.Message)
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
