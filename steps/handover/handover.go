// Package handover is the step that moves a validator's consensus key to another signer or to
// another network.
//
// The step requests the new signer only after the previous signer has stopped and the key has not
// voted for 20 blocks. A pod has stopped when it no longer exists. For a remote signer, which
// Rollcall cannot observe, the user confirms the stop. The step prints the minimum signing height,
// which is above every signature of the previous signer. It succeeds when the node reports the key
// and the validator signs again. The handover is recorded in the roster, so that any later run can
// finish it. The step never reads or moves the private key; the user moves it.
//
// A handover between two networks takes three runs. The first run, in the destination, starts the
// node with a temporary key and waits until the node is synced. The second run, in the source,
// waits until the key has stopped voting, prints the minimum signing height, and marks the
// validator as moved: no run in the source stakes, unstakes or unjails it afterwards. The third
// run restarts the destination's node with the key. The step does not prevent the key from being
// restored to the source's Secret. load-keys and rollcall-node refuse that key, but other entry
// points do not.
package handover

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	ReleaseTimeout step.Limit `split_words:"true" default:"40 blocks, at least 3m" desc:"timeout for the old pod to terminate and for its key to stay without a vote for 20 blocks"`
}

// Step is handover.
var Step = step.New("handover", "move a validator's consensus key to another signer, without two active signers at any time", handOver, step.UnderLock("no key is handed over"))

func handOver(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Moving == nil {
		return step.Result{Message: "the plan has no key to hand over"}, nil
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
	return m.awaitSigner(ctx, title+" signs with its new signer")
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
