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

// Proof verifies that restarted nodes work: each new pod must be ready and synced, and must sign new blocks.
type Proof struct {
	// Blocks is the number of new blocks that a validator must sign.
	Blocks  int
	session *step.Session
	// Followers (sentries, RPC nodes and seeds) have their own watcher, so that their failure does not end the
	// verification of validators.
	trouble, followers *readiness.Watcher

	ready   map[string]int64        // by pod UID: the height at which it was first seen ready
	crashed map[types.UID]time.Time // when a pod was first seen to have crashed
	trials  map[int]podTrial        // by ordinal
}

// NewProof returns a Proof without any observations.
func NewProof(s *step.Session, p readiness.Patience) *Proof {
	return &Proof{
		Blocks: census.ProofBlocks(s.Network), session: s, trouble: readiness.NewWatcher(s, p), followers: readiness.NewWatcher(s, p),
		ready: map[string]int64{}, crashed: map[types.UID]time.Time{}, trials: map[int]podTrial{},
	}
}

// Watch checks the validators' pods, and returns an error for a pod that cannot start without intervention.
func (p *Proof) Watch(ctx context.Context, u *workload.Units, ordinals roster.Ordinals) error {
	validators := roster.WithoutFollowers(ordinals)
	if followers := ordinals.Without(validators); len(followers) > 0 {
		if err := p.followers.Check(ctx, u, followers); len(validators) == 0 {
			return err
		}
	}
	return p.trouble.Check(ctx, u, validators)
}

func (p *Proof) watcherOf(ordinal int) *readiness.Watcher {
	if roster.IsFollower(ordinal) {
		return p.followers
	}
	return p.trouble
}

// Trouble returns why a watched validator's pod does not run; empty if no cause is known.
func (p *Proof) Trouble(ordinal int) string { return p.watcherOf(ordinal).Text(ordinal) }

// Advances reports whether the slow start of a watched pod is making progress.
func (p *Proof) Advances(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(o int) bool { return p.watcherOf(o).Advances(o) })
}

// Phase is what the slow start of a watched pod is doing; empty if that is unknown.
func (p *Proof) Phase(ordinal int) string { return p.watcherOf(ordinal).Phase(ordinal) }

// Missing describes what a restarted node still has to do, such as "to be ready". It is empty once the node is
// verified. replaced is the UID of the previous pod, and only signatures above height count. A jailed validator only
// has to sync, because unjailing is a separate operation.
func (p *Proof) Missing(c *census.Census, ordinal int, replaced string, height int64) string {
	v, pod := c.Get(ordinal), c.Units.Each[ordinal].Pod
	switch {
	case pod == nil || pod.DeletionTimestamp != nil || string(pod.UID) == replaced:
		return "to get a new pod"
	case v == nil || v.Elsewhere() && !Arriving(p.session, ordinal): // the key is in another network, so the pod may never be ready
		return ""
	case !workload.Ready(pod):
		delete(p.ready, string(pod.UID))
		return p.withCause(ordinal, "to be ready")
	case p.ready[string(pod.UID)] == 0:
		p.ready[string(pod.UID)] = c.Height
	}
	// In a large network, the snapshot c does not query the node of every validator in the consensus set.
	if ok, why := c.Synced(v); !ok && (v.Member == nil || v.Node != nil || v.NodeErr != nil) {
		return p.withCause(ordinal, "to be synced: its node "+why)
	}
	if v.Follower() {
		return p.missingOfFollower(c, v, max(height, p.ready[string(pod.UID)]))
	}
	if v.Member == nil {
		return p.missingOutsideSet(v, height)
	}
	if k := c.SignedSince(v.Identity.Address, max(height, p.ready[string(pod.UID)])); k < p.Blocks && !control.Disabled("restart-proof") {
		return p.withCause(ordinal, fmt.Sprintf("to sign %s (%d so far)%s", c.DescribeStreak(p.Blocks), k, c.Takes(p.Blocks-k)))
	}
	if trial, observed := p.trials[ordinal]; observed {
		return trial.Lacks(p.Blocks)
	}
	return ""
}

// withCause adds the failure of a validator's pod, if one is known.
func (p *Proof) withCause(ordinal int, missing string) string {
	if cause := p.watcherOf(ordinal).Report(ordinal); cause != "" {
		return missing + ": " + cause
	}
	return missing
}

// missingOutsideSet is Missing for a synced node whose key is not in the consensus set.
func (p *Proof) missingOutsideSet(v *census.Validator, height int64) string {
	t := network.Transition(p.session.Network, v.Ordinal)
	switch {
	case t != nil && t.Kind == v1alpha1.TransitionRotate && v.Record.Status == chain.Bonded:
		return "to enter the consensus set with its new key"
	case v.Node.Height <= height:
		return fmt.Sprintf("to pass height %d", height)
	}
	return ""
}

// Arriving reports whether a validator is being moved here from another network. Its node runs with a temporary key,
// and must work by the time the real key is installed.
func Arriving(s *step.Session, ordinal int) bool {
	return plan.Arriving(s.Network, ordinal) && s.Wanted.Has(ordinal)
}

// Remaining formats the blocks until the chain jails a validator; empty when that is unknown.
func Remaining(t *v1alpha1.Transition, height int64) string {
	if t.JailHeight <= height {
		return ""
	}
	who := cmp.Or(strings.Join(t.Dependents, " or "), "it")
	if t.JailHeight == height+1 {
		return " (1 block remains until the chain jails " + who + ")"
	}
	return fmt.Sprintf(" (%d blocks remain until the chain jails %s)", t.JailHeight-height, who)
}

// ExitSettings is the exit code of rollcall-node after the node failed with changed settings.
const ExitSettings = 78

// ErrPreviousSettings reports that a node failed with changed settings, and runs with its previous settings again.
var ErrPreviousSettings = errors.New("runs with the previous ones")

// RejectedSettings returns an error if a validator's node has failed with changed settings, and
// its container was restarted with the previous ones.
func RejectedSettings(u *workload.Units, ordinal int) error {
	exit := workload.LastExit(u.Each[ordinal].Pod)
	if exit == nil || exit.ExitCode != ExitSettings {
		return nil
	}
	return fault.New(fault.TimedOut, "the node of %s failed with its changed settings, and %w: %s", u.Order.Title(ordinal), ErrPreviousSettings, LastLine(exit.Message)).
		Hint("%s, then run: %s", remedy.FixTemplate.As("fix the settings"), remedy.Roll(u.Order.Name(ordinal)))
}

// LastLine returns the last line of a termination message, clipped for an error.
func LastLine(text string) string {
	text = strings.TrimSpace(text)
	return fault.Clip(text[strings.LastIndexByte(text, '\n')+1:], 400)
}
