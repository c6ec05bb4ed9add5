// Package handover is the step that moves a validator's consensus key to another signer, or to
// another network.
//
// It guarantees that the new signer is asked for only when the old place has let go: its pod,
// which had the key, is gone, or a person has vouched for a signer that Rollcall can't see;
// and the key has signed nothing for 20 blocks. It tells the height that all old signatures
// are below, which the new signer must begin with, and succeeds when the node reports the key
// and it signs again. The handover is recorded in the roster, so that any later run can finish
// it. It never reads the private
// half, nor moves it: people do.
//
// Between two networks three runs do that. The first, at the new one, runs the node with a key
// of its own until it has caught up; the second, at the old one, ends when the key is silent,
// tells the height, and marks the validator as one that is elsewhere: no run there stakes,
// unstakes or unjails it any more. The third restarts the new node with the key. It doesn't
// guarantee that the old network's Secret never gets the key again: load-keys and
// rollcall-node refuse that key, but another entry point does not.
package handover

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/waitready"
)

// Config of the step.
type Config struct {
	step.Common
	waitready.Patience
	ReleaseTimeout step.Limit `split_words:"true" default:"40 blocks, at least 3m" desc:"how long the old pod may take to go, and its key to be silent for 20 blocks"`
}

// Step is handover.
var Step = step.New("handover", "move a validator's consensus key to another signer, never to two at once", handOver, step.UnderLock("no key is handed over"))

func handOver(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Moving == nil {
		return step.Result{Message: "no key is to be handed over"}, nil
	}
	p.Moving.Ordinal = p.Subject(s.Order)
	m := mover{s: s, c: c, gate: transition.NewGate(s, c.Patience), Moving: *p.Moving}
	if m.Side == plan.In {
		return m.comeIn(ctx)
	}
	title := s.Order.Title(m.Ordinal)
	if m.Side != plan.Out || m.Floor == 0 {
		if err := m.begin(ctx); err != nil {
			return step.Result{}, err
		}
	}
	if m.Floor == 0 {
		// The plan has the height, too: a run that is killed after its proof must not start over.
		m.Floor, err = m.gate.ReleaseKey(ctx, m.Ordinal, c.ReleaseTimeout, func(n *v1alpha1.ValidatorNetwork, height int64) {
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
		return step.Result{Message: transition.Released(title, m.Floor), Outputs: m.outputs()}, nil
	}
	return m.awaitSigner(ctx, title+" signs by its new signer")
}

// mover moves the key of one validator.
type mover struct {
	s    *step.Session
	c    Config
	gate *transition.Gate
	plan.Moving
}

func (m *mover) outputs() map[string]string {
	return map[string]string{"floor": strconv.FormatInt(m.Floor, 10)}
}

// begin records the transition. One that an earlier run has left at the same stage is continued.
func (m *mover) begin(ctx context.Context) error {
	u, err := m.gate.Units(ctx)
	if err != nil {
		return err
	}
	e, t := network.Entry(m.s.Network, m.Ordinal), network.Transition(m.s.Network, m.Ordinal)
	// A stalled release starts over, with another restart.
	if t == nil || t.Kind != v1alpha1.TransitionHandover || t.MinSigningHeight != m.Floor || t.Stalled != "" && m.Floor == 0 {
		t = transition.Start(v1alpha1.TransitionHandover, m.Floor, u.Each[m.Ordinal])
		t.ToKey, t.RemoteSigner, t.MinSigningHeight = e.Address, true, m.Floor
		if e.RemoteSigner { // the pod has no key
			t.Pod = ""
		}
	}
	t.Side, t.Stalled = m.Side, ""
	if t.Height == 0 {
		c, err := m.gate.Census(ctx)
		if err != nil {
			return err
		}
		if err := plan.RefuseRestart(m.s.Network, c, m.Ordinal); err != nil {
			return err
		}
		t.Height = c.Height
	}
	return m.gate.Begin(ctx, map[int]*v1alpha1.Transition{m.Ordinal: t})
}

func (m *mover) awaitSigner(ctx context.Context, success string) (step.Result, error) {
	if err := m.gate.AwaitSigner(ctx, m.Ordinal); err != nil {
		return step.Result{}, err
	}
	m.s.Event(ctx, network.Normal, "HandedOver", success)
	return step.Result{Message: success, Outputs: m.outputs()}, nil
}
