package resync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file prepares a resync, the replacement of a validator's chain data, and decides when the pod may stop. The
// result is a Transition: the record in the ValidatorNetwork's status from which a later run can continue. The
// decisions are based on a census, which is a snapshot of the pods and the chain.

// isAlreadyInProgress reports whether an earlier run has already stopped the validator for the same request, so that
// this run only has to continue that resync.
func (rs *resyncer) continues(ordinal int, current workload.Unit, request v1alpha1.ResyncRequest) bool {
	pending := rs.Pending(ordinal)
	inProgress := transition.Of(pending).ReplacesData && pending.Stalled == "" && hasBegun(current, pending)
	if !inProgress {
		return false
	}
	sameSource := pending.Resync.From == request.From && (pending.Resync.Snapshot == request.Snapshot || request.From != "")
	return sameSource && pending.Resync.SHA256 == request.SHA256 && pending.Resync.KeepOld == request.KeepOld
}

// hasBegun reports whether a resync has stopped its validator. Comparing the pod with the pod that the Transition marks
// for replacement is not enough: before the previous data is restored or deleted, the running pod is marked again.
func hasBegun(current workload.Unit, pending *v1alpha1.Transition) bool {
	stopped := !gate.Untouched(current, pending) || !current.Asked
	return stopped || pending.Resync.Replaced || pending.Resync.Conclusion != ""
}

// blocksUntilJail returns how many blocks a validator may miss before it is jailed. It returns -1, for no limit, on a
// halted chain.
func (rs *resyncer) jailBudget(ctx context.Context, observed *census.Census, validator *census.Validator) (int64, error) {
	if observed.Halted() {
		return -1, nil
	}
	return gate.JailBudget(ctx, rs.s, observed, validator)
}

// planTransition returns the Transition that replaces a validator's chain data. It returns an error if the next pod
// would not get the intended pod template or key, or could not carry out the request.
func (rs *resyncer) planTransition(
	ctx context.Context, observed *census.Census, validator census.Validator, request v1alpha1.ResyncRequest,
) (*v1alpha1.Transition, error) {
	if err := rs.refuseTakeover(observed, validator.Ordinal); err != nil {
		return nil, err
	}
	planned, err := rs.planRevision(ctx, observed, validator)
	if err != nil {
		return nil, err
	}
	if request.From != "" {
		if request.Snapshot, err = rs.dataURL(ctx, observed, validator, request.From); err != nil {
			return nil, err
		}
	}
	statefulSet, err := workload.StatefulSetOf(ctx, rs.s.Clients, rs.s.Order, validator.Ordinal)
	if err != nil {
		return nil, err
	}
	if nodepod.Runs(workload.TemplateNode(statefulSet)) { // the pod runs the wrapper rollcall-node, which replaces the data itself
		request.Home, request.RunAsUser = "", nil // only a Job needs these
		if name := rs.s.Order.Name(validator.Ordinal); validator.Pod != nil && planned.FromRevision == planned.ToRevision {
			err = requirePodVariables(ctx, rs.s.ClientsOf(validator.Ordinal), validator.Pod.Name, request.Snapshot, name)
		} else {
			err = requireVariables(workload.TemplateNode(statefulSet), request.Snapshot, name)
		}
		if err == nil {
			err = rs.checkNodeReplacer(ctx, observed, validator, planned, request)
		}
	} else {
		request, err = rs.planJob(ctx, observed, validator, planned, statefulSet, request)
	}
	transition.Become(planned, v1alpha1.TransitionResync)
	planned.Resync = &request
	return planned, err
}

// checkNoConflictingWork returns an error if the validator has unfinished work that a new resync must not replace.
func (rs *resyncer) refuseTakeover(observed *census.Census, ordinal int) error {
	pending, current := rs.Pending(ordinal), observed.Units.Each[ordinal]
	if pending == nil {
		return nil
	}
	usesJob := transition.Of(pending).ReplacesData && pending.Resync.Home != ""
	switch {
	case usesJob && pending.Stalled == "" && !current.Asked:
		return fault.New(fault.Refused, "a resync of %s with other options is unfinished", observed.Title(ordinal)).
			Hint("%s to finish it, or run the command with its options",
				remedy.Wait.As("wait for reconcile"))
	case pending.Side == plan.In && gate.Untouched(current, pending):
		// The validator's key is arriving from another network, and the pod does not have it yet. Only the handover
		// operation may start a pod with that key for the first time.
		return fault.New(fault.Refused, "the handover of %s is unfinished: %s", observed.Title(ordinal), network.Advice(rs.s.Network, pending.Stalled))
	}
	return nil
}

// planRevision chooses the StatefulSet revision of the next pod. The pod keeps its revision, except in two cases, in
// which it gets the current template. The first case is a binary that predates a chain upgrade, and so cannot run on
// the new data. The second is a pod that crashes, and whose StatefulSet can only create pods from the current template.
func (rs *resyncer) planRevision(ctx context.Context, observed *census.Census, validator census.Validator) (*v1alpha1.Transition, error) {
	current := observed.Units.Each[validator.Ordinal]
	if rollout.PodPredates(rs.s.Network, current) == nil {
		// The user could not deploy the template with a rolling restart first: the pod would fail on the damaged data,
		// and be rolled back.
		canOnlyCreateCurrent := current.Next == current.Template && !current.CanCreate(current.Revision)
		useCurrentTemplate := canOnlyCreateCurrent && current.Pod != nil && workload.CrashLooping(current.Pod)
		return gate.PlanRestart(ctx, rs.s, observed, validator, gate.Intent{Fresh: useCurrentTemplate, NoRollback: useCurrentTemplate, Purpose: admission.Resync})
	}
	// The pod has missed an upgrade. It cannot be rolled back afterwards, so the template must have been tested before.
	untestedErr := plan.RefuseWithoutTrial(rs.Facts(observed.Units), roster.Ordinals{validator.Ordinal}, "a resync past an upgrade could not roll it back")
	if err := cmp.Or(plan.RefuseTemplate(rs.s.Network, observed.Units, validator.Ordinal, chain.Upgrade{}), untestedErr); err != nil {
		return nil, err
	}
	planned := gate.Start(v1alpha1.TransitionResync, observed.Height, current)
	planned.ToRevision, planned.NoRollback = current.Template, true
	return planned, admission.Refuse(ctx, admission.Subject{
		Session: rs.s, Ordinal: validator.Ordinal, Purpose: admission.Resync, Action: admission.Replace, Units: observed.Units,
		Revision: planned.ToRevision, Intended: planned,
		Plan: &admission.Plan{Census: observed, Restart: gate.RestartOf(validator.Ordinal, planned, restartcheck.Scheduling), OwnRevision: true},
	})
}

// otherSyncedPods returns the pods of the other synced nodes.
func otherSyncedPods(observed *census.Census, ordinal int) (pods []*corev1.Pod) {
	for _, otherOrdinal := range observed.Observers(ordinal) {
		pods = append(pods, observed.Get(otherOrdinal).Pod)
	}
	return pods
}

// safeStopTimeout bounds the wait for a safe moment to stop the node. A key counts as not signing after plan.Silence
// blocks without a vote. The timeout is twice that, because the key may stop voting just as the wait begins.
var safeStopLimit = step.Limit{Blocks: 2 * plan.Silence, Floor: time.Minute}

// beginWhenSafe waits until a validator may be stopped, and records its resync in the status. If the key has stopped
// voting, the resync gets a minimum signing height, because the volume may have lost its priv_validator_state.json.
func (rs *resyncer) begin(ctx context.Context, ordinal int, request v1alpha1.ResyncRequest) error {
	request.ID = fmt.Sprintf("%s-%d", rs.s.Now().UTC().Format("20060102-150405"), rs.s.Held.Token())
	var planned *v1alpha1.Transition
	var initialHeight int64
	err := rs.s.WaitBlocks(ctx, "a safe moment to stop "+rs.s.Order.Title(ordinal), safeStopLimit, rs.Patience.ReadyPoll,
		func(ctx context.Context, liveness *step.Pulse) (step.Outcome, error) {
			observed, err := rs.Decide(ctx, ordinal)
			if err != nil {
				return step.Outcome{}, err
			}
			if initialHeight == 0 {
				initialHeight = observed.Height
			}
			// Decide only on current information: wait for a new block, unless the chain produces none.
			awaitsBlock := observed.Height == initialHeight && !observed.Halted() && !liveness.Idle()
			if observed.Units.Unobserved() || awaitsBlock {
				return step.Waitingf("a block after height %d", observed.Height), nil
			}
			if observed.Halted() {
				rs.compareAppHashes(ctx, observed, ordinal, request)
			}
			validator := observed.Get(ordinal)
			blocksLeft, err := rs.jailBudget(ctx, observed, validator)
			if err != nil {
				return step.Outcome{}, err
			}
			stoppedVoting := !observed.Halted() && (roster.IsFollower(ordinal) || admission.Silent(ctx, rs.s, observed, validator.Identity.Address, plan.Silence))
			pausesChain, stopErr := plan.ResyncPauses(observed, *validator, rs.refuseStop(observed, validator, blocksLeft, stoppedVoting), rs.s.MayPause())
			if stopErr != nil {
				return step.DoneUnless(stopErr), nil
			}
			if planned, err = rs.planTransition(ctx, observed, *validator, request); err != nil {
				return step.Outcome{}, err
			}
			if passesHaltHeight(observed, ordinal, planned) {
				return step.Waiting("a pod template without the halt height"),
					rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, HaltHeight: new(int64(0))}})
			}
			rs.decided = observed.Taken
			planned.Pause = pausesChain
			setLimits(planned, observed, *validator, blocksLeft, stoppedVoting)
			return step.Done(), nil
		})
	if err != nil {
		return err
	}
	return rs.recordStart(ctx, ordinal, planned)
}

// setSafeguards sets the safeguards of a resync. If the previous data may still work, the resync gets a deadline by
// which it must return to that data, before the validator would be jailed. Only unusable data is deleted in advance
// without the user's consent. blocksLeft is the number of blocks until a jailing, or -1 for no limit.
func setLimits(planned *v1alpha1.Transition, observed *census.Census, validator census.Validator, blocksLeft int64, stoppedVoting bool) {
	dataMayWork := plan.DataMayWork(observed, validator)
	dataUnusable := (observed.Halted() || stoppedVoting) && !dataMayWork
	planned.Resync.DeleteFirst = planned.Resync.DeleteFirst || dataUnusable
	if stoppedVoting {
		planned.MinSigningHeight = observed.Height
	}
	if dataMayWork && blocksLeft >= 0 && !planned.Pause {
		planned.JailHeight = observed.Height + blocksLeft
	}
}

// hasStaleHaltHeight reports whether a resync would deploy a pod template whose halt height is below the height of the
// new data. An upgrade leaves that setting in the template of a node that has not reached the height.
func passesHaltHeight(observed *census.Census, ordinal int, planned *v1alpha1.Transition) bool {
	current := observed.Units.Each[ordinal]
	staleHaltHeight := current.HaltHeight > 0 && current.HaltHeight < observed.Height
	return planned.FromRevision != planned.ToRevision && staleHaltHeight && !control.Disabled("resync-halt-height")
}

// recordStart writes the resync to the status.
func (rs *resyncer) recordStart(ctx context.Context, ordinal int, planned *v1alpha1.Transition) error {
	err := rs.Begin(ctx, map[int]*v1alpha1.Transition{ordinal: planned})
	if err == nil && fieldsPruned(planned.Resync, rs.Pending(ordinal).Resync) {
		return errors.Join(fault.New(fault.Config, "the ValidatorNetwork CRD lacks the fields for the user and the Kubernetes node of a resync Job").
			Hint("update the CRDs: %s", remedy.UpdateCRDs()), rs.Drop(ctx, ordinal))
	}
	// Switch the StatefulSet to the OnDelete strategy, so that a lost pod is not recreated from its previous revision.
	// The binary from before an upgrade must not open the new data.
	if err == nil && planned.FromRevision != planned.ToRevision {
		err = rs.Apply(ctx, []workload.SetPlan{{Node: ordinal, Strategy: workload.Pin}})
	}
	return err
}

// wereFieldsPruned reports whether the API server has dropped fields that an older CRD lacks. Their values come from
// the running pod, and cannot be read again once it is stopped.
func fieldsPruned(sent, stored *v1alpha1.ResyncRequest) bool {
	if stored == nil {
		return true
	}
	return stored.KubernetesNode != sent.KubernetesNode || (stored.RunAsUser == nil && sent.RunAsUser != nil)
}

// checkSafeToStop allows the stop of a validator in two states: it votes from a ready pod and the chain keeps its
// quorum without it, or its key has stopped voting. In any other state, another process may hold the key.
func (rs *resyncer) refuseStop(observed *census.Census, validator *census.Validator, blocksLeft int64, stoppedVoting bool) error {
	if err := plan.RefuseResync(rs.s.Network, observed, validator, blocksLeft); err != nil || observed.Halted() || control.Disabled("resync-quorum") {
		return err
	}
	// A node that has just started may not vote yet, which must not be taken as evidence of damaged data.
	if stoppedVoting && validator.Member != nil && gate.Returning(observed, validator.Pod, plan.RestartTime(rs.s.Network)) {
		return fault.New(fault.Refused, "the pod of %s is still starting, and may sign again with its data", observed.Title(validator.Ordinal)).
			Hint("if it does not sign within %s of its start, %s", plan.RestartTime(rs.s.Network), remedy.CommandAgain)
	}
	votedLast := len(observed.Commits) > 0 && observed.Commits[len(observed.Commits)-1].Voted(validator.Identity.Address)
	votesFromOwnPod := votedLast && (workload.Ready(validator.Pod) || observed.Redundant(*validator))
	// A validator that has just restarted, or has voted nil, does not count as signing yet. Wait until it does, because
	// only then does the resync get a deadline that protects it from jailing.
	signsIrregularly := observed.SignedLately(validator.Identity.Address) && !observed.Signs(*validator)
	if !stoppedVoting && (!votesFromOwnPod || signsIrregularly) {
		return fault.New(fault.Refused, "the key of %s has voted within the last %d blocks, but does not sign from a ready pod",
			observed.Title(validator.Ordinal), plan.Silence).
			Hint("if that continues, find and %s", remedy.StopSigner.As("stop the other process that has the key"))
	}
	return plan.RefuseRestart(rs.s.Network, observed, validator.Ordinal)
}
