package planning

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// NothingToDo records an empty plan, so that the later steps do not act on an earlier run's.
func NothingToDo(ctx context.Context, s *step.Session, why string) (res step.Result, err error) {
	empty := &plan.Plan{Operation: string(s.Common.Operation)}
	b, err := json.Marshal(empty)
	if err == nil && s.Held != nil {
		err = Record(ctx, s, empty)
	}
	return step.Result{Message: "nothing to do: " + why, Outputs: map[string]string{"plan": string(b)}}, err
}

// Show prints a plan.
func Show(s *step.Session, p *plan.Plan) (step.Result, error) {
	if err := s.PrintPlan(p); err != nil {
		return step.Result{}, err
	}
	b, err := json.Marshal(p)
	if err != nil {
		return step.Result{}, fmt.Errorf("encode plan: %w", err)
	}
	return step.Result{Message: p.Summary(), Outputs: map[string]string{"plan": string(b)}}, nil
}

// Accept prints a plan of restarts. It checks the permission to delete each pod, and records
// the plan under the lock.
func Accept(ctx context.Context, s *step.Session, p *plan.Plan) (step.Result, error) {
	res, err := Show(s, p)
	if err != nil || !s.HasRunAccount() {
		return res, err
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return step.Result{}, err
	}
	var checks []func() error
	for _, change := range p.Changes {
		if pod := u.Each[change.Ordinal].Pod; pod != nil && !p.KeepsPods() {
			checks = append(checks, func() error { return s.Workload.MayRestart(ctx, pod) })
		}
	}
	if err := s.Overlap(checks...); err != nil || s.Held == nil {
		return res, err
	}
	if err := Record(ctx, s, p); err != nil {
		return step.Result{}, err
	}
	if !p.Empty() {
		s.Event(ctx, network.Normal, "Planned", res.Message)
	}
	return res, nil
}

// Record stores the plan in the ValidatorNetwork's status. It omits the details of a plan that
// is too long.
func Record(ctx context.Context, s *step.Session, p *plan.Plan) error {
	short := *p
	short.Domains = nil
	b, err := json.Marshal(short)
	if err == nil && len(b) > plan.MaxRecord {
		short.Changes, short.Batches, short.Delegations = nil, nil, nil
		b, err = json.Marshal(short)
	}
	if err == nil && len(b) > plan.MaxRecord {
		short.Added, short.Removed = nil, nil
		if p.Rolling != nil {
			short.Rolling = new(*p.Rolling)
			short.Rolling.Followers = nil
		}
		b, err = json.Marshal(short)
	}
	if err != nil {
		return fmt.Errorf("encode plan: %w", err)
	}
	s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		if r := p.Rolling; r != nil && len(r.Revisions) > 0 {
			network.AcceptRollout(n, r.Revisions, r.NoRollback)
		}
		return network.Planned(n, s.Common.RunUID, string(b))
	})
	storesNoRollback := p.Rolling != nil && p.Rolling.NoRollback && len(p.Rolling.Revisions) > 0
	if err == nil && storesNoRollback && len(s.Network.Status.Rollouts) == 0 {
		s.Warn(remedy.New("the ValidatorNetwork CRD lacks status.rollouts, so a later roll of this template needs --no-rollback again; update the CRDs: %s", remedy.UpdateCRDs()))
	}
	return err
}
