package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file verifies chain nodes after a restart. Its input is a census.

// Verifier verifies that restarted nodes work: each new pod must be ready and synced, and must sign new blocks.
type Verifier struct {
	// RequiredBlocks is the number of new blocks that a validator must sign.
	RequiredBlocks int
	session        *step.Session
	// Followers (sentries, RPC nodes and seeds) have their own watcher, so that their failure does not end the
	// verification of validators.
	validatorWatcher, followerWatcher *readiness.Watcher

	readyAtHeight  map[string]int64        // by pod UID: the height at which it was first seen ready
	firstCrashSeen map[types.UID]time.Time // when a pod was first seen to have crashed
	trials         map[int]podTrial        // by ordinal: the measurement of each new pod's share of signed blocks
}

// NewVerifier returns a Verifier without any observations.
func NewVerifier(s *step.Session, timeouts readiness.Timeouts) *Verifier {
	return &Verifier{
		RequiredBlocks: census.RequiredSignedBlocks(s.Network), session: s, validatorWatcher: readiness.NewWatcher(s, timeouts),
		followerWatcher: readiness.NewWatcher(s, timeouts),
		readyAtHeight:   map[string]int64{}, firstCrashSeen: map[types.UID]time.Time{}, trials: map[int]podTrial{},
	}
}

// CheckPods checks the nodes' pods, and returns an error for a pod that cannot start without intervention. A
// follower's failure is returned only if no validator is among the nodes.
func (vf *Verifier) CheckPods(ctx context.Context, nodeStates *workload.NodeStates, ordinals roster.Ordinals) error {
	validators := roster.WithoutFollowers(ordinals)
	if followers := ordinals.Without(validators); len(followers) > 0 {
		if err := vf.followerWatcher.Check(ctx, nodeStates, followers); len(validators) == 0 {
			return err
		}
	}
	return vf.validatorWatcher.Check(ctx, nodeStates, validators)
}

func (vf *Verifier) watcherOf(ordinal int) *readiness.Watcher {
	if roster.IsFollower(ordinal) {
		return vf.followerWatcher
	}
	return vf.validatorWatcher
}

// PodProblem returns why a node's pod does not run, as of the last call of CheckPods; empty if no cause is known.
func (vf *Verifier) PodProblem(ordinal int) string {
	return vf.watcherOf(ordinal).StartErrorText(ordinal)
}

// IsStartProgressing reports whether the slow start of a watched pod is making progress.
func (vf *Verifier) IsStartProgressing(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(ordinal int) bool { return vf.watcherOf(ordinal).IsProgressing(ordinal) })
}

// StartPhase describes what a slowly starting pod is doing; empty if that is unknown.
func (vf *Verifier) StartPhase(ordinal int) string { return vf.watcherOf(ordinal).StartPhase(ordinal) }

// UnmetRequirement describes what a restarted node still has to do, such as "to be ready". It is empty once the node is
// verified. oldPodUID identifies the pod that the restart replaces. Only signatures in blocks above the given height
// count. A jailed validator only has to sync, because unjailing is a separate operation.
func (vf *Verifier) UnmetRequirement(observed *census.Census, ordinal int, oldPodUID string, height int64) string {
	validator, pod := observed.Get(ordinal), observed.NodeStates.ByOrdinal[ordinal].Pod
	switch {
	case pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == oldPodUID:
		return "to get a new pod"
	case validator == nil || validator.HasMovedKey() && !AwaitsIncomingKey(vf.session, ordinal):
		// The key has moved to another ValidatorNetwork, so the pod might never be ready, and nothing is required of
		// it.
		return ""
	case !workload.IsReady(pod):
		delete(vf.readyAtHeight, string(pod.UID))
		return vf.withCause(ordinal, "to be ready")
	case vf.readyAtHeight[string(pod.UID)] == 0:
		vf.readyAtHeight[string(pod.UID)] = observed.Height
	}
	// In a large network, the census does not query every validator's node. Skip the sync check for a node that was
	// not queried.
	if ok, reason := observed.IsSynced(validator); !ok && (validator.SetEntry == nil || validator.Node != nil || validator.NodeErr != nil) {
		return vf.withCause(ordinal, "to be synced: its node "+reason)
	}
	if validator.IsFollower() {
		return vf.unmetForFollower(observed, validator, max(height, vf.readyAtHeight[string(pod.UID)]))
	}
	if validator.SetEntry == nil {
		return vf.unmetOutsideSet(validator, height)
	}
	if signed := observed.SigningStreakAbove(validator.Identity.Address, max(height, vf.readyAtHeight[string(pod.UID)])); signed < vf.RequiredBlocks &&
		!guardswitch.DisabledByTest("restart-proof") {
		return vf.withCause(ordinal, fmt.Sprintf("to sign %s (%d so far)%s",
			observed.DescribeStreak(vf.RequiredBlocks), signed, observed.WaitEstimateSuffix(vf.RequiredBlocks-signed)))
	}
	if trial, isMeasured := vf.trials[ordinal]; isMeasured {
		return trial.UnmetRequirement(vf.RequiredBlocks)
	}
	return ""
}

// withCause appends the failure of the node's pod, if one is known, to the description of an unmet requirement.
func (vf *Verifier) withCause(ordinal int, requirement string) string {
	if cause := vf.watcherOf(ordinal).ProgressText(ordinal); cause != "" {
		return requirement + ": " + cause
	}
	return requirement
}

// unmetOutsideSet is UnmetRequirement for a synced node whose key is not in the consensus set.
func (vf *Verifier) unmetOutsideSet(validator *census.Validator, height int64) string {
	restart := network.TransitionOf(vf.session.Network, validator.Ordinal)
	switch {
	case restart != nil && restart.Kind == v1alpha1.TransitionRotate && validator.StakingRecord.Status == chain.Bonded:
		return "to enter the consensus set with its new key"
	case validator.Node.Height <= height:
		return fmt.Sprintf("to pass height %d", height)
	}
	return ""
}

// AwaitsIncomingKey reports whether a validator is being moved here from another ValidatorNetwork on the same chain.
// Its node runs with a temporary key, and must work by the time the real key is installed.
func AwaitsIncomingKey(session *step.Session, ordinal int) bool {
	return plan.IsAwaitingKey(session.Network, ordinal) && session.DesiredValidators.Has(ordinal)
}

// JailCountdownSuffix returns a message suffix with the number of blocks until the chain jails a validator; empty if
// that number is unknown. For the restart of a sentry, it names the validators that depend on that sentry.
func JailCountdownSuffix(restart *v1alpha1.Transition, height int64) string {
	if restart.JailHeight <= height {
		return ""
	}
	jailed := cmp.Or(strings.Join(restart.Dependents, " or "), "it")
	if restart.JailHeight == height+1 {
		return " (1 block remains until the chain jails " + jailed + ")"
	}
	return fmt.Sprintf(" (%d blocks remain until the chain jails %s)", restart.JailHeight-height, jailed)
}

// ErrPreviousSettings reports that a node failed with changed settings, and runs with its previous settings again.
var ErrPreviousSettings = errors.New("runs with the previous ones")

// CheckSettingsAccepted returns an error if a validator's node has failed with changed settings, and
// its container was restarted with the previous ones.
func CheckSettingsAccepted(nodeStates *workload.NodeStates, ordinal int) error {
	exit := workload.LastExit(nodeStates.ByOrdinal[ordinal].Pod)
	if exit == nil || exit.ExitCode != nodeapi.ExitCodeBadSettings {
		return nil
	}
	return fault.New(fault.TimedOut, "the node of %s failed with its changed settings, and %w: %s",
		nodeStates.Layout.DisplayName(ordinal), ErrPreviousSettings, LastLine(exit.Message)).
		WithAdvice("%s, then run: %s", remedy.FixTemplate.WithText("fix the settings"), remedy.Roll(nodeStates.Layout.Name(ordinal)))
}

// LastLine returns the last line of a termination message, clipped for an error.
func LastLine(text string) string {
	text = strings.TrimSpace(text)
	return fault.Truncate(text[strings.LastIndexByte(text, '\n')+1:], 400)
}
