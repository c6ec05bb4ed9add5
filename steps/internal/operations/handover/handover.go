// Package handover admits, plans, carries out and finishes the move of a validator's consensus key
// to another signer, member cluster or network.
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

// Handover carries out the Handover transitions of one run.
type Handover struct {
	*restart.Runner
	s *step.Session
}

// New returns the handovers of the run that owns the gate.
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
		// The plan has the height, too: a run that is killed after its proof must not start over.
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

// begin records the transition. One that an earlier run has left at the same stage is continued.
func (m *mover) begin(ctx context.Context) error {
	u, err := m.Units(ctx)
	if err != nil {
		return err
	}
	e, t := network.Entry(m.s.Network, m.Ordinal), network.Transition(m.s.Network, m.Ordinal)
	// A stalled release starts over with another restart, unless only an upgrade may replace the pod.
	restarts := m.Floor == 0 && rollout.PodPredates(m.s.Network, u.Each[m.Ordinal]) == nil
	if t == nil || t.Kind != v1alpha1.TransitionHandover || t.MinSigningHeight != m.Floor || t.Stalled != "" && restarts {
		t = gate.Start(v1alpha1.TransitionHandover, m.Floor, u.Each[m.Ordinal])
		t.ToKey, t.RemoteSigner, t.MinSigningHeight = e.Address, true, m.Floor
		if e.RemoteSigner { // the pod has no key
			t.Pod = ""
		}
	}
	t.Side, t.Stalled = m.Side, ""
	if t.Height == 0 {
		c, err := m.Census(ctx)
		if err != nil {
			return err
		}
		if plan.RefuseRestart(m.s.Network, c, m.Ordinal) != nil { // the plan has passed, so another member may only have missed a vote
			if err := m.AwaitSpare(ctx, m.Ordinal, func(context.Context) bool { return false }); err != nil {
				return err
			}
			c = m.Last
		}
		// The deadline shortens the pod's grace period, which would otherwise add to the silence.
		blocks, err := gate.JailBudget(ctx, m.s, c, c.Get(m.Ordinal))
		if err != nil {
			return err
		}
		if t.Height = c.Height; blocks >= 0 {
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
