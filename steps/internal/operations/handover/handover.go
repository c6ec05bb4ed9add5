// Package handover checks, plans, executes and finishes the move of a validator's consensus key to another signer,
// Kubernetes cluster or network. A network is a ValidatorNetwork; a key that moves to another network stays on the same
// chain.
//
// The previous signer first releases the key: it stops, and the key is seen not to vote for a number of blocks. The
// chain's height at that moment is the minimum signing height of the new signer (MinSigningHeight), which the user sees
// as "floor". A handover in progress is recorded in the ValidatorNetwork's status as a Transition, so that a later run
// can finish it.
package handover

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Handover executes the handovers of one run.
type Handover struct {
	*restart.Runner
	session *step.Session
	// moveResult describes the move to another cluster that has just been proven.
	moveResult remedy.Advice
}

// New returns a Handover that restarts pods through runner.
func New(s *step.Session, runner *restart.Runner) *Handover {
	return &Handover{Runner: runner, session: s}
}

// Run carries out the plan that the plan step has recorded in the status. releaseTimeout bounds the wait for the
// previous signer to stop.
func Run(ctx context.Context, s *step.Session, timeouts readiness.Timeouts, releaseTimeout step.WaitLimit) (step.Result, error) {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if recorded.Handover == nil {
		return step.Result{Message: "the plan has no key to hand over"}, nil
	}
	recorded.Handover.Ordinal = recorded.SubjectOrdinal(s.Layout)
	m := keyHandover{Handover: New(s, restart.New(s, timeouts)), KeyHandover: *recorded.Handover, releaseTimeout: releaseTimeout}
	if m.ToCluster != "" { // the validator moves to another Kubernetes cluster
		return m.runClusterMove(ctx, m.KeyHandover, releaseTimeout)
	}
	if m.Side == plan.SideIn { // the key arrives from another network
		return m.runArrival(ctx)
	}
	// The key moves to a remote signer, or out to another network. Record the start of the handover, unless an earlier
	// attempt has already released the key to another network, which leaves nothing to do here.
	displayName := s.Layout.DisplayName(m.Ordinal)
	handlers := m.handlers(releaseTimeout)
	handlers[transition.ReleaseKey] = restart.ForEach(func(ctx context.Context, ordinal int) (err error) {
		// Store the height in the plan too, so that a run that is killed after the handover does not start over.
		m.MinSigningHeight, err = m.releaseKey(ctx, ordinal, releaseTimeout, func(vnet *v1alpha1.ValidatorNetwork, height int64) {
			recorded.Handover.MinSigningHeight = height
			if text, err := json.Marshal(recorded); err == nil {
				network.RecordPlan(vnet, s.Common.RunUID, string(text))
			}
		})
		return err
	})
	if m.Side != plan.SideOut || m.MinSigningHeight == 0 {
		if err := m.recordStart(ctx); err != nil {
			return step.Result{}, err
		}
		if err := m.Drive(ctx, roster.Ordinals{m.Ordinal}, transition.Recorded, handlers); err != nil {
			return step.Result{}, err
		}
	}
	if m.Side == plan.SideOut {
		fenceSource(ctx, s, m.Ordinal) // keep the old StatefulSet from starting a pod again
		res := step.ResultWithAdvice(releasedMessage(displayName, m.MinSigningHeight))
		res.Outputs = m.outputs()
		return res, nil
	}
	return m.report(ctx, displayName+" signs with its new signer")
}

// keyHandover moves the key of one validator to another signer or network.
type keyHandover struct {
	*Handover
	plan.KeyHandover
	releaseTimeout step.WaitLimit
}

func (m *keyHandover) outputs() map[string]string {
	return map[string]string{"floor": strconv.FormatInt(m.MinSigningHeight, 10)}
}

// recordStart records the handover in the status as a Transition. If an earlier run has left a Transition at the same
// stage, recordStart continues it.
func (m *keyHandover) recordStart(ctx context.Context) error {
	workloads, err := m.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	entry, pending := network.RosterEntryOf(m.session.Network, m.Ordinal), network.TransitionOf(m.session.Network, m.Ordinal)
	// An earlier attempt to release the key might have stopped because it needed the user's help (Stalled). This
	// attempt then starts over, and restarts the pod once more. The exception is a pod that has missed a chain upgrade,
	// because only the upgrade operation is allowed to replace such a pod.
	canRestartPod := m.MinSigningHeight == 0 && rollout.UpgradeThatOutdatesPod(m.session.Network, workloads.ByOrdinal[m.Ordinal]) == nil
	sameStage := pending != nil && pending.Kind == v1alpha1.TransitionHandover && pending.MinSigningHeight == m.MinSigningHeight
	if !sameStage || (pending.Stalled != "" && canRestartPod) {
		pending = gate.NewTransition(v1alpha1.TransitionHandover, m.MinSigningHeight, workloads.ByOrdinal[m.Ordinal])
		pending.ToKey, pending.RemoteSigner, pending.MinSigningHeight = entry.Address, true, m.MinSigningHeight
		if entry.RemoteSigner { // the pod has no private key, so it need not be replaced
			pending.Pod = ""
		}
	}
	pending.Side, pending.Stalled = m.Side, ""
	if pending.Height == 0 {
		observed, err := m.TakeCensus(ctx)
		if err != nil {
			return err
		}
		// Check that the chain keeps its quorum without this validator. The plan step has already passed this check, so
		// a failure now might just mean that another validator has missed one vote. Wait for the quorum instead of
		// failing.
		if plan.CheckRestart(m.session.Network, observed, m.Ordinal) != nil {
			alreadyStoppedSigning := func(context.Context) bool { return false }
			if err := m.AwaitQuorumWithout(ctx, m.Ordinal, alreadyStoppedSigning); err != nil {
				return err
			}
			observed = m.LastCensus
		}
		// Record the height at which the validator would be jailed for downtime. If that height is near, the pod is
		// deleted with a shorter termination grace period, because the validator misses blocks while its pod
		// terminates.
		blocksUntilJail, err := gate.JailBudget(ctx, m.session, observed, observed.Get(m.Ordinal))
		if err != nil {
			return err
		}
		pending.Height = observed.Height
		if blocksUntilJail >= 0 {
			pending.JailHeight = observed.Height + blocksUntilJail
		}
	}
	return m.BeginTransitions(ctx, map[int]*v1alpha1.Transition{m.Ordinal: pending})
}

// report returns the step's result for a handover that is proven.
func (m *keyHandover) report(ctx context.Context, successMessage string) (step.Result, error) {
	if err := plan.RequireUnjailed(m.LastCensus, m.Ordinal, "has moved"); err != nil {
		return step.Result{}, err
	}
	m.session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventHandedOver, successMessage)
	return step.Result{Message: successMessage, Outputs: m.outputs()}, nil
}
