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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file verifies chain nodes after a restart. Its input is a census, the observed state of the pods and the chain
// at one moment. A node is identified by its ordinal, its number in the network.

// Verifier verifies that restarted nodes work: each new pod must be ready and synced, and must sign new blocks.
type Proof struct {
	// RequiredBlocks is the number of new blocks that a validator must sign.
	Blocks  int
	session *step.Session
	// Followers (sentries, RPC nodes and seeds) have their own watcher, so that their failure does not end the
	// verification of validators.
	trouble, followers *readiness.Watcher

	ready   map[string]int64        // by pod UID: the height at which it was first seen ready
	crashed map[types.UID]time.Time // when a pod was first seen to have crashed
	trials  map[int]podTrial        // by ordinal: the measurement of each new pod's share of signed blocks
}

// NewVerifier returns a Verifier without any observations.
func NewProof(s *step.Session, timeouts readiness.Patience) *Proof {
	return &Proof{
		Blocks: census.ProofBlocks(s.Network), session: s, trouble: readiness.NewWatcher(s, timeouts),
		followers: readiness.NewWatcher(s, timeouts),
		ready:     map[string]int64{}, crashed: map[types.UID]time.Time{}, trials: map[int]podTrial{},
	}
}

// CheckPods checks the nodes' pods, and returns an error for a pod that cannot start without intervention. A
// follower's failure is returned only if no validator is among the nodes.
func (vf *Proof) Watch(ctx context.Context, nodeStates *workload.Units, ordinals roster.Ordinals) error {
	validators := roster.WithoutFollowers(ordinals)
	if followers := ordinals.Without(validators); len(followers) > 0 {
		if err := vf.followers.Check(ctx, nodeStates, followers); len(validators) == 0 {
			return err
		}
	}
	return vf.trouble.Check(ctx, nodeStates, validators)
}

func (vf *Proof) watcherOf(ordinal int) *readiness.Watcher {
	if roster.IsFollower(ordinal) {
		return vf.followers
	}
	return vf.trouble
}

// PodProblem returns why a watched validator's pod does not run; empty if no cause is known.
func (vf *Proof) Trouble(ordinal int) string { return vf.watcherOf(ordinal).Text(ordinal) }

// IsStartProgressing reports whether the slow start of a watched pod is making progress.
func (vf *Proof) Advances(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(ordinal int) bool { return vf.watcherOf(ordinal).Advances(ordinal) })
}

// StartPhase describes what a slowly starting pod is doing; empty if that is unknown.
func (vf *Proof) Phase(ordinal int) string { return vf.watcherOf(ordinal).Phase(ordinal) }

// UnmetRequirement describes what a restarted node still has to do, such as "to be ready". It is empty once the node
// is verified. Only signatures above height count. A jailed validator only has to sync, because unjailing is a
// separate operation.
func (vf *Proof) Missing(observed *census.Census, ordinal int, oldPodUID string, height int64) string {
	validator, pod := observed.Get(ordinal), observed.Units.Each[ordinal].Pod
	switch {
	case pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == oldPodUID:
		return "to get a new pod"
	case validator == nil || validator.Elsewhere() && !Arriving(vf.session, ordinal):
		// The key is in another network, so the pod may never be ready.
		return ""
	case !workload.Ready(pod):
		delete(vf.ready, string(pod.UID))
		return vf.withCause(ordinal, "to be ready")
	case vf.ready[string(pod.UID)] == 0:
		vf.ready[string(pod.UID)] = observed.Height
	}
	// In a large network, the census does not query every validator's node. Skip the sync check for a node that was
	// not queried.
	if ok, reason := observed.Synced(validator); !ok && (validator.Member == nil || validator.Node != nil || validator.NodeErr != nil) {
		return vf.withCause(ordinal, "to be synced: its node "+reason)
	}
	if validator.Follower() {
		return vf.missingOfFollower(observed, validator, max(height, vf.ready[string(pod.UID)]))
	}
	if validator.Member == nil {
		return vf.missingOutsideSet(validator, height)
	}
	if signed := observed.SignedSince(validator.Identity.Address, max(height, vf.ready[string(pod.UID)])); signed < vf.Blocks &&
		!control.Disabled("restart-proof") {
		return vf.withCause(ordinal, fmt.Sprintf("to sign %s (%d so far)%s",
			observed.DescribeStreak(vf.Blocks), signed, observed.Takes(vf.Blocks-signed)))
	}
	if trial, isMeasured := vf.trials[ordinal]; isMeasured {
		return trial.Lacks(vf.Blocks)
	}
	return ""
}

// withCause appends the failure of the node's pod, if one is known, to the description of an unmet requirement.
func (vf *Proof) withCause(ordinal int, requirement string) string {
	if cause := vf.watcherOf(ordinal).Report(ordinal); cause != "" {
		return requirement + ": " + cause
	}
	return requirement
}

// unmetOutsideSet is UnmetRequirement for a synced node whose key is not in the consensus set.
func (vf *Proof) missingOutsideSet(validator *census.Validator, height int64) string {
	restart := network.Transition(vf.session.Network, validator.Ordinal)
	switch {
	case restart != nil && restart.Kind == v1alpha1.TransitionRotate && validator.Record.Status == chain.Bonded:
		return "to enter the consensus set with its new key"
	case validator.Node.Height <= height:
		return fmt.Sprintf("to pass height %d", height)
	}
	return ""
}

// AwaitsIncomingKey reports whether a validator is being moved here from another network. Its node runs with a
// temporary key, and must work by the time the real key is installed.
func Arriving(session *step.Session, ordinal int) bool {
	return plan.Arriving(session.Network, ordinal) && session.Wanted.Has(ordinal)
}

// JailCountdownSuffix returns a message suffix with the number of blocks until the chain jails a validator; empty if
// that number is unknown. For the restart of a sentry, it names the validators that depend on that sentry.
func Remaining(restart *v1alpha1.Transition, height int64) string {
	if restart.JailHeight <= height {
		return ""
	}
	jailed := cmp.Or(strings.Join(restart.Dependents, " or "), "it")
	if restart.JailHeight == height+1 {
		return " (1 block remains until the chain jails " + jailed + ")"
	}
	return fmt.Sprintf(" (%d blocks remain until the chain jails %s)", restart.JailHeight-height, jailed)
}

// ExitCodeBadSettings is the exit code of rollcall-node, the wrapper that starts the chain binary, after the node has
// failed with changed settings.
const ExitSettings = 78

// ErrPreviousSettings reports that a node failed with changed settings, and runs with its previous settings again.
var ErrPreviousSettings = errors.New("runs with the previous ones")

// CheckSettingsAccepted returns an error if a validator's node has failed with changed settings, and
// its container was restarted with the previous ones.
func RejectedSettings(nodeStates *workload.Units, ordinal int) error {
	exit := workload.LastExit(nodeStates.Each[ordinal].Pod)
	if exit == nil || exit.ExitCode != ExitSettings {
		return nil
	}
	return fault.New(fault.TimedOut, "the node of %s failed with its changed settings, and %w: %s",
		nodeStates.Order.Title(ordinal), ErrPreviousSettings, LastLine(exit.Message)).
		Hint("%s, then run: %s", remedy.FixTemplate.As("fix the settings"), remedy.Roll(nodeStates.Order.Name(ordinal)))
}

// LastLine returns the last line of a termination message, clipped for an error.
func LastLine(text string) string {
	text = strings.TrimSpace(text)
	return fault.Clip(text[strings.LastIndexByte(text, '\n')+1:], 400)
}
