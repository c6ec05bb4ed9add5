// Package handover checks, plans, executes and finishes the move of a validator's consensus key to another signer,
// Kubernetes cluster or network.
//
// The source first releases the key: its signer stops, and the key does not vote for a number of blocks. The height
// at that moment is the floor, the minimum signing height of the new signer. A handover in progress is recorded in
// the ValidatorNetwork's status as a transition, so that a later run can finish it.
package handover

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Handover executes the handovers of one run.
type Handover struct {
	*restart.Runner
	s *step.Session
}

// New returns a Handover that restarts pods through g.
func New(s *step.Session, g *restart.Runner) *Handover { return &Handover{g, s} }

// Run carries out the recorded plan. release bounds the wait for the previous signer to stop.
func Run(ctx context.Context, s *step.Session, patience readiness.Patience, release step.Limit) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Moving == nil {
		return step.Result{Message: "the plan has no key to hand over"}, nil
	}
	p.Moving.Ordinal = p.Subject(s.Order)
	m := mover{Handover: New(s, restart.New(s, patience)), Moving: *p.Moving, release: release}
	if m.To != "" {
		return m.runMove(ctx, m.Moving, release)
	}
	if m.Side == plan.In {
		return m.arrive(ctx)
	}
	title := s.Order.Title(m.Ordinal)
	if m.Side != plan.Out || m.Floor == 0 {
		if err := m.begin(ctx); err != nil {
			return step.Result{}, err
		}
	}
	if m.Floor == 0 {
		// Store the height in the plan too, so that a run that is killed after the handover does not start over.
		m.Floor, err = m.releaseKey(ctx, m.Ordinal, release, func(n *v1alpha1.ValidatorNetwork, height int64) {
			p.Moving.Floor = height
			if text, err := json.Marshal(p); err == nil {
				network.Planned(n, s.Common.RunUID, string(text))
			}
		})
		if err != nil {
			return step.Result{}, err
		}
	}
	if m.Side == plan.Out {
		fenceReleased(ctx, s, m.Ordinal)
		res := step.Advising(releasedMessage(title, m.Floor))
		res.Outputs = m.outputs()
		return res, nil
	}
	return m.awaitSigner(ctx, title+" signs with its new signer")
}

// mover moves the key of one validator.
type mover struct {
	*Handover
	plan.Moving
	release step.Limit
}

func (m *mover) outputs() map[string]string {
	return map[string]string{"floor": strconv.FormatInt(m.Floor, 10)}
}

// begin records the transition. If an earlier run has left a transition at the same stage, begin continues it.
func (m *mover) begin(ctx context.Context) error {
	u, err := m.Units(ctx)
	if err != nil {
		return err
	}
	e, t := network.Entry(m.s.Network, m.Ordinal), network.Transition(m.s.Network, m.Ordinal)
	// A stalled release starts over with another restart, unless only an upgrade may replace the pod.
	restarts := m.Floor == 0 && rollout.PodPredates(m.s.Network, u.Each[m.Ordinal]) == nil
	sameStage := t != nil && t.Kind == v1alpha1.TransitionHandover && t.MinSigningHeight == m.Floor
	if !sameStage || t.Stalled != "" && restarts {
		t = gate.Start(v1alpha1.TransitionHandover, m.Floor, u.Each[m.Ordinal])
		t.ToKey, t.RemoteSigner, t.MinSigningHeight = e.Address, true, m.Floor
		if e.RemoteSigner { // the pod has no private key, so it need not be replaced
			t.Pod = ""
		}
	}
	t.Side, t.Stalled = m.Side, ""
	if t.Height == 0 {
		c, err := m.Census(ctx)
		if err != nil {
			return err
		}
		// The plan has passed this quorum check, so another validator may only have missed a vote.
		if plan.RefuseRestart(m.s.Network, c, m.Ordinal) != nil {
			if err := m.AwaitSpare(ctx, m.Ordinal, func(context.Context) bool { return false }); err != nil {
				return err
			}
			c = m.Last
		}
		// The jail deadline shortens the pod's grace period, during which the validator would miss more blocks.
		blocks, err := gate.JailBudget(ctx, m.s, c, c.Get(m.Ordinal))
		if err != nil {
			return err
		}
		t.Height = c.Height
		if blocks >= 0 {
			t.JailHeight = c.Height + blocks
		}
	}
	return m.Begin(ctx, map[int]*v1alpha1.Transition{m.Ordinal: t})
}

func (m *mover) awaitSigner(ctx context.Context, success string) (step.Result, error) {
	if err := m.proveSigner(ctx, m.Ordinal); err != nil {
		return step.Result{}, err
	}
	if err := plan.RequireUnjailed(m.Last, m.Ordinal, "has moved"); err != nil {
		return step.Result{}, err
	}
	m.s.Event(ctx, network.Normal, "HandedOver", success)
	return step.Result{Message: success, Outputs: m.outputs()}, nil
}
