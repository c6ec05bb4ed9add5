package handover

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
)

// This file executes the destination's part of a handover between two ValidatorNetworks, in which a validator's
// consensus key moves from a source network to this network.

// runArrival executes one of the destination's two stages, each of which is a run of its own. Floor, the minimum
// signing height, selects the stage. The source network prints that height when it has stopped using the key.
//
// While Floor is 0, the source still signs, and the chain node here only syncs, with a temporary key. Once the user
// passes the height, the node restarts with the validator's real key.
func (m *mover) arrive(ctx context.Context) (step.Result, error) {
	title, name := m.s.Order.Title(m.Ordinal), m.s.Order.Name(m.Ordinal)
	if m.Floor == 0 {
		if err := m.runWithTemporaryKey(ctx); err != nil {
			return step.Result{}, err
		}
		releaseInSource := remedy.Handover("NAME").With(operation.ParamSide, "out").Elsewhere()
		secondStage := remedy.Handover(name).With(operation.ParamSide, "in").With(operation.ParamFloor, "N")
		return step.Advising(remedy.New(
			"%s runs with a temporary key and is synced; release the key in the source network (%s), put it into the Secret, then run in this network: %s",
			title, releaseInSource, secondStage)), nil
	}
	// The plan step has already recorded the pending handover and the key in the status.
	//
	// If the key is returning to this network, the reconcile step may have stopped the validator's own StatefulSet
	// meanwhile.
	if m.s.Order.Named() {
		if err := gate.StartNode(ctx, m.s, admission.Move, m.Ordinal); err != nil {
			return step.Result{}, err
		}
	}
	if err := m.giveKey(ctx, m.Ordinal); err != nil {
		return step.Result{}, err
	}
	return m.awaitSigner(ctx, title+" now signs in this network")
}

// runWithTemporaryKey waits until the node runs with a temporary key, and has caught up.
func (m *mover) runWithTemporaryKey(ctx context.Context) error {
	workloads, err := m.s.Workload.List(ctx)
	if err != nil {
		return err
	}
	if !workloads.Each[m.Ordinal].Asked { // the workload's replicas do not include this pod yet
		if err := membership.StartPods(ctx, m.s, m.release); err != nil {
			return err
		}
	}
	var identity chain.Identity
	podMonitor := gate.NewProof(m.s, m.Patience)
	err = m.s.WaitOn(ctx, m.s.Workload.Changes, "the node with the temporary key to sync",
		m.StartLimit(), m.Patience.ReadyPoll, func(ctx context.Context) (step.Outcome, error) {
			observed, err := m.Census(ctx, m.Ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			validator := observed.Get(m.Ordinal)
			identity = validator.Identity
			ordinals := roster.Ordinals{m.Ordinal}
			if startErr := podMonitor.Watch(ctx, observed.Units, ordinals); startErr != nil {
				return step.Failed(startErr), nil
			}
			synced, reason := observed.Synced(validator)
			if synced && !workload.Ready(validator.Pod) {
				return step.Waitingf("pod %s to be ready", validator.Pod.Name).WithProgress(podMonitor.Advances(ordinals)), nil
			}
			waitingFor := cmp.Or(podMonitor.Trouble(m.Ordinal), observed.Title(m.Ordinal)+" "+reason)
			return step.DoneIf(synced, waitingFor).WithProgress(podMonitor.Advances(ordinals)), nil
		})
	if fault.Is(err, fault.TimedOut) && podMonitor.Trouble(m.Ordinal) != "" {
		return fault.New(fault.TimedOut, "the node of %s does not start with the temporary key", m.s.Order.Title(m.Ordinal)).
			Because("%s", podMonitor.Trouble(m.Ordinal)).
			Hint("%s, and deploy it before you repeat this command: %s",
				remedy.FixTemplate.As("fix the pod template"), remedy.Roll(m.s.Order.Name(m.Ordinal)))
	}
	if err != nil {
		return err
	}
	record, err := m.s.Adapter.Record(ctx, identity)
	if err == nil {
		err = admitArrival(ctx, m.s, m.Ordinal, identity, record)
	}
	return err
}
