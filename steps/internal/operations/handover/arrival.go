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
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
)

// This file executes the destination's part of a handover between two ValidatorNetworks, in which a validator's
// consensus key moves from a source network to this network. Both networks run nodes of the same chain.

// runArrival executes one of the destination's two stages, each of which is a run of its own. MinSigningHeight selects
// the stage. The source network prints that height when it has stopped using the key; the key must sign here only above
// it.
//
// While MinSigningHeight is 0, the source still signs, and the chain node here only syncs, with a temporary key. Once
// the user passes the height, the node restarts with the validator's real key.
func (m *keyHandover) runArrival(ctx context.Context) (step.Result, error) {
	displayName, name := m.session.Layout.DisplayName(m.Ordinal), m.session.Layout.Name(m.Ordinal)
	if m.MinSigningHeight == 0 {
		if err := m.runWithTemporaryKey(ctx); err != nil {
			return step.Result{}, err
		}
		releaseInSource := remedy.Handover("NAME").WithParameter(operation.ParamSide, "out").WithoutCallerFlags()
		secondStage := remedy.Handover(name).WithParameter(operation.ParamSide, "in").WithParameter(operation.ParamMinSigningHeight, "N")
		return step.ResultWithAdvice(remedy.New(
			"%s runs with a temporary key and is synced; release the key in the source network (%s), put it into the Secret, then run in this network: %s",
			displayName, releaseInSource, secondStage)), nil
	}
	// The plan step has already recorded the pending handover and the key in the status.
	//
	// If the validator has a StatefulSet of its own, make sure that it is scaled up. Suppose that the key once moved
	// out of this network, and is now returning. While the key was away, the periodic reconciliation might have scaled
	// the StatefulSet to zero.
	if m.session.Layout.HasNamedValidators() {
		if err := gate.StartNode(ctx, m.session, precondition.Move, m.Ordinal); err != nil {
			return step.Result{}, err
		}
	}
	if err := m.Drive(ctx, roster.Ordinals{m.Ordinal}, transition.Recorded, m.handlers(m.releaseTimeout)); err != nil {
		return step.Result{}, err
	}
	return m.report(ctx, displayName+" now signs in this network")
}

// runWithTemporaryKey waits until the node runs with a temporary key, and has caught up.
func (m *keyHandover) runWithTemporaryKey(ctx context.Context) error {
	workloads, err := m.session.Workload.List(ctx)
	if err != nil {
		return err
	}
	if !workloads.ByOrdinal[m.Ordinal].ExpectsPod { // the workload's replicas do not include this pod yet
		if err := membership.StartPods(ctx, m.session, m.releaseTimeout); err != nil {
			return err
		}
	}
	var identity chain.Identity
	podMonitor := gate.NewVerifier(m.session, m.Timeouts)
	err = m.session.WaitWithEvents(ctx, m.session.Workload.WatchPods, "the node with the temporary key to sync",
		m.StartTimeout(), m.Timeouts.ReadyPoll, func(ctx context.Context) (step.PollResult, error) {
			observed, err := m.TakeCensus(ctx, m.Ordinal)
			if err != nil {
				return step.PollResult{}, err
			}
			validator := observed.Get(m.Ordinal)
			identity = validator.Identity
			ordinals := roster.Ordinals{m.Ordinal}
			if startErr := podMonitor.CheckPods(ctx, observed.NodeStates, ordinals); startErr != nil {
				return step.Failed(startErr), nil
			}
			synced, reason := observed.IsSynced(validator)
			if synced && !workload.IsReady(validator.Pod) {
				return step.Waitingf("pod %s to be ready", validator.Pod.Name).WithProgress(podMonitor.IsStartProgressing(ordinals)), nil
			}
			waitingFor := cmp.Or(podMonitor.PodProblem(m.Ordinal), observed.DisplayName(m.Ordinal)+" "+reason)
			return step.DoneIf(synced, waitingFor).WithProgress(podMonitor.IsStartProgressing(ordinals)), nil
		})
	if fault.HasCode(err, fault.TimedOut) && podMonitor.PodProblem(m.Ordinal) != "" {
		return fault.New(fault.TimedOut, "the node of %s does not start with the temporary key", m.session.Layout.DisplayName(m.Ordinal)).
			Because("%s", podMonitor.PodProblem(m.Ordinal)).
			WithAdvice("%s, and deploy it before you repeat this command: %s",
				remedy.FixTemplate.WithText("fix the pod template"), remedy.Roll(m.session.Layout.Name(m.Ordinal)))
	}
	if err != nil {
		return err
	}
	record, err := m.session.Adapter.Record(ctx, identity)
	if err == nil {
		err = checkArrivalBeforeRelease(ctx, m.session, m.Ordinal, identity, record)
	}
	return err
}
