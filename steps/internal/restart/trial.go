package restart

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file implements the trial period ("trial") of a restarted node: after its first signatures, the new pod must
// stay ready and must not exit. That catches faults that appear late, such as a wrong liveness probe.
//
// The restart's record in the ValidatorNetwork's status (its "transition") holds the trial's length, and the jail
// deadline (JailHeight). The validator must sign again before that height, if necessary after a rollback, or it is
// jailed.

// statusDelay is how long the kubelet may take to report a container that has ended.
const statusDelay = 5 * time.Second

// defaultTrialSeconds is the trial of a change outside devnets. Five blocks alone would miss a crash in the first minute.
const defaultTrialSeconds = 60

// SetTrialPeriod sets in record how long the new pod must stay ready. isFirst is true until another node of this
// rolling restart has passed its trial with the template. The first trial can be longer than minReadySeconds: it also
// covers spec.safety.trialSeconds or its default, and the time in which a changed probe could fail.
func SetTrialPeriod(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, ordinal int, record *v1alpha1.Transition, isFirst bool) error {
	record.TrialSeconds = nodeStates.ByOrdinal[ordinal].MinReadySeconds
	if !isFirst || guardswitch.DisabledByTest("trial") {
		return nil
	}
	configured := session.Network.Spec.Safety.TrialSeconds
	deploysChange := record.FromRevision != record.ToRevision || len(record.ConfigMaps) > 0
	if configured == 0 && deploysChange && !session.Network.IsDisposable() && !roster.IsFollower(ordinal) {
		configured = defaultTrialSeconds
	}
	record.TrialSeconds = max(record.TrialSeconds, configured)
	if record.FromRevision == record.ToRevision {
		return nil
	}
	previous, previousErr := session.RestartChecker(nodeStates).PodFromRevision(ctx, ordinal, record.FromRevision)
	next, nextErr := session.RestartChecker(nodeStates).PodFromRevision(ctx, ordinal, record.ToRevision)
	if err := cmp.Or(previousErr, nextErr); fault.HasCode(err, fault.Config) {
		session.Log.Warn("whether the pod template changes a probe is unknown", "error", err)
		return nil
	} else if err != nil {
		return err
	}
	// Suppose that the new liveness probe is wrong. It takes some time to fail, and the kubelet then sends SIGTERM. If
	// the node was started by a shell that ignores SIGTERM, it keeps signing until the termination grace period has
	// ended. So the trial must cover the time for the probe and the grace period.
	if probeTime := restartcheck.TimeToVerifyProbes(previous, next); probeTime > 0 {
		record.TrialSeconds = max(record.TrialSeconds, int32(min((probeTime+plan.PodGracePeriod(next)+statusDelay).Seconds(), math.MaxInt32)))
	}
	return nil
}

// syncedPod is a new pod whose node has synced.
type syncedPod struct {
	pod             types.UID
	exitsBeforeSync int32 // tolerated container exits: a node can exit while its peers or its signer are not up yet
	// transition is the record of the pod's restart. It is kept here for RecheckTrials, which runs after the record has
	// been removed from the status.
	transition *v1alpha1.Transition
}

// checkNoExitSinceSync returns an error if a container has exited in a new pod after its node had synced. The first
// call that finds the node synced stores the pod's exit count in syncedPods, for comparison by later calls.
func (r *Runner) checkNoExitSinceSync(ctx context.Context, snapshot *census.Census, ordinal int, record *v1alpha1.Transition) error {
	pod := snapshot.NodeStates.ByOrdinal[ordinal].Pod
	onTrial := transition.TraitsOf(record).IsRollingRestart && (record.FromRevision != record.ToRevision || record.TrialSeconds > 0)
	hasNewPod := pod != nil && pod.DeletionTimestamp == nil && string(pod.UID) != record.Pod
	if !onTrial || !hasNewPod || gate.CheckSettingsAccepted(snapshot.NodeStates, ordinal) != nil {
		return nil //nolint:nilerr // Prove reports rejected settings, once the node signs with its previous settings
	}
	previous := r.syncedPods[ordinal]
	synced, _ := snapshot.IsSynced(snapshot.Get(ordinal))
	hasSigned := !gate.HasNotSignedSinceStart(snapshot, ordinal) && !r.isOutsideConsensusSet(ordinal)
	if previous.pod != pod.UID && workload.IsReady(pod) && (synced || hasSigned) {
		r.syncedPods[ordinal] = syncedPod{pod.UID, gate.ExitCount(pod), record}
	}
	if previous.pod != pod.UID || gate.ExitCount(pod) <= previous.exitsBeforeSync {
		return nil
	}
	return fault.New(fault.TimedOut, "%s %w: %s", snapshot.DisplayName(ordinal), errTrialFailed, workload.ExplainExit(ctx, r.session.Clients, pod))
}

// errTrialFailed is wrapped in the error of a pod that worked at first, and then exited.
var errTrialFailed = errors.New("failed after it had started")

// RecheckTrials returns an error if a node that this run has verified has failed since. If the node got a new revision,
// that revision is marked as failed, so that reconcile does not continue the rollout.
func (r *Runner) RecheckTrials(ctx context.Context, snapshot *census.Census) error {
	for _, ordinal := range slices.Sorted(maps.Keys(r.syncedPods)) {
		record := r.syncedPods[ordinal].transition
		failure := r.checkNoExitSinceSync(ctx, snapshot, ordinal, record)
		if failure == nil || r.AwaitsUpgrade(snapshot.NodeStates.ByOrdinal[ordinal].Pod) {
			continue
		}
		if record.FromRevision != record.ToRevision {
			failed := r.RolloutPlanner(snapshot.NodeStates).RevisionsOfSameChange(ordinal, record.ToRevision)
			if err := r.UpdateStatus(ctx, func(vnet *v1alpha1.ValidatorNetwork) { network.FailRollout(vnet, failed...) }); err != nil {
				return err
			}
		}
		return fault.New(fault.Refused, "no further validator is restarted").Because("%w", failure).
			WithAdvice("if the change is the cause, %s; then run: %s", remedy.FixTemplate.WithText("fix or revert it"), remedy.RollOutdated())
	}
	return nil
}

// checkTrialPeriod describes what a node still has to do, including its trial. The argument remainingStep is that
// description without the trial:
//   - If remainingStep is not empty, such as "to sync", it is returned unchanged.
//   - If it is empty, the node signs. The result then describes the trial, and is empty once the trial is over.
//
// The function also updates the jail deadline. A validator that signs is in no danger, so its deadline is cleared. It
// gets a new deadline if it stops signing during the trial.
func (p *prover) checkTrialPeriod(ctx context.Context, snapshot *census.Census, ordinal int, remainingStep string) (string, error) {
	record, validator, pod := p.PendingTransition(ordinal), snapshot.Get(ordinal), snapshot.NodeStates.ByOrdinal[ordinal].Pod
	if !transition.TraitsOf(record).IsRollingRestart || record.TrialSeconds == 0 || validator == nil {
		return remainingStep, nil
	}
	thisNode := roster.Ordinals{ordinal}
	if remainingStep != "" {
		if !p.nodesInTrial.Has(ordinal) || record.JailHeight > 0 || snapshot.SigningStreak(validator.Identity.Address) > 0 {
			return remainingStep, nil
		}
		if blocks := gate.JailBudgetIfKnown(ctx, p.session, snapshot, validator); blocks >= 0 {
			return remainingStep, p.EditTransitions(ctx, thisNode,
				func(record *v1alpha1.Transition) {
					record.Height, record.JailHeight = snapshot.Height, snapshot.Height+blocks
				})
		}
		return remainingStep, nil
	}
	trialLength := time.Duration(record.TrialSeconds) * time.Second
	if !workload.IsReady(pod) || p.session.Now().Sub(workload.ReadyCondition(pod).LastTransitionTime.Time) >= trialLength {
		return "", nil
	}
	// The wait is extended until trialEnd. Set that time only once for each node, so that a pod whose readiness keeps
	// changing cannot extend the wait forever.
	if !p.nodesInTrial.Has(ordinal) {
		p.nodesInTrial, p.trialEnd = p.nodesInTrial.Union(thisNode), time.Now().Add(trialLength)
	}
	remainingStep = "to stay ready for its trial of " + trialLength.String()
	if record.JailHeight == 0 {
		return remainingStep, nil
	}
	p.RecordRestartDuration(snapshot, validator, record)
	return remainingStep, p.EditTransitions(ctx, thisNode, func(record *v1alpha1.Transition) { record.JailHeight = 0 })
}

// setMissingJailDeadline handles a validator that was not signing before its restart, and so got no jail deadline. Such
// a node may need a long time to sync, and must not be rolled back for that. Once it has synced, or fails to start,
// more time will not help, but a rollback could still prevent the jailing. So the function sets the deadline at that
// point.
func (r *Runner) setMissingJailDeadline(ctx context.Context, snapshot *census.Census, validator *census.Validator, record *v1alpha1.Transition) error {
	if record.JailHeight > 0 || !transition.IsRestartWithRollback(record) || guardswitch.DisabledByTest("late-deadline") {
		return nil
	}
	failsToStart := gate.FailsToStart(validator, record)
	if synced, _ := snapshot.IsSynced(validator); !synced && !failsToStart {
		return nil
	}
	if snapshot.BlockInterval <= 0 || snapshot.IsHalted() || snapshot.SigningStreak(validator.Identity.Address) > 0 {
		return nil
	}
	blocksUntilJail := gate.JailBudgetIfKnown(ctx, r.session, snapshot, validator)
	// A node that has started gets a deadline only if there is time to show that it signs, and then for a rollback. A pod
	// that cannot start gains nothing from a wait, and its rollback may be faster than expected.
	if blocksUntilJail <= 0 || !failsToStart && blocksUntilJail < 2*r.RestartBlocks(snapshot) {
		return nil
	}
	return r.EditTransitions(ctx, roster.Ordinals{validator.Ordinal},
		func(record *v1alpha1.Transition) {
			record.Height, record.JailHeight = snapshot.Height, snapshot.Height+blocksUntilJail
		})
}
