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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file implements the trial period of a restarted node: after its first signatures, the new pod must stay ready
// and must not exit. That catches faults that appear late, such as a wrong liveness probe.

// statusDelay is how long the kubelet may take to report a container that has ended.
const statusDelay = 5 * time.Second

// SetTrial sets how long the new pod must stay ready. first is true until a validator of this rolling restart has
// passed its trial.
func SetTrial(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, t *v1alpha1.Transition, first bool) error {
	t.TrialSeconds = u.Each[ordinal].MinReadySeconds
	if !first || control.Disabled("trial") {
		return nil
	}
	t.TrialSeconds = max(t.TrialSeconds, s.Network.Spec.Safety.TrialSeconds)
	if t.FromRevision == t.ToRevision {
		return nil
	}
	previous, previousErr := s.Checks(u).Template(ctx, ordinal, t.FromRevision)
	next, nextErr := s.Checks(u).Template(ctx, ordinal, t.ToRevision)
	if err := cmp.Or(previousErr, nextErr); fault.Is(err, fault.Config) {
		s.Log.Warn("whether the pod template changes a probe is unknown", "error", err)
		return nil
	} else if err != nil {
		return err
	}
	// A shell that ignores SIGTERM keeps its node signing for the whole grace period.
	if probes := restartcheck.ProbeTime(previous, next); probes > 0 {
		t.TrialSeconds = max(t.TrialSeconds, int32(min((probes+plan.OwnGrace(next)+statusDelay).Seconds(), math.MaxInt32)))
	}
	return nil
}

// syncedPod is a new pod whose node has synced.
type syncedPod struct {
	pod   types.UID
	exits int32 // container exits before it synced; a node may exit while its peers or its signer are not up yet
	// trial is the pod's restart. It is kept here after its removal from the status, for RecheckTrials.
	trial *v1alpha1.Transition
}

// checkProcess returns an error if a container has ended in a pod on trial, after its node had synced.
func (g *Runner) checkProcess(ctx context.Context, c *census.Census, ordinal int, t *v1alpha1.Transition) error {
	pod := c.Units.Each[ordinal].Pod
	onTrial := transition.Of(t).Trial && (t.FromRevision != t.ToRevision || t.TrialSeconds > 0)
	hasNewPod := pod != nil && pod.DeletionTimestamp == nil && string(pod.UID) != t.Pod
	if !onTrial || !hasNewPod || gate.RejectedSettings(c.Units, ordinal) != nil {
		return nil //nolint:nilerr // the proof reports rejected settings once the node signs with the previous ones
	}
	was := g.syncedPods[ordinal]
	synced, _ := c.Synced(c.Get(ordinal))
	hasSigned := !gate.NeverSigned(c, ordinal) && !g.outsideSet(ordinal)
	if was.pod != pod.UID && workload.Ready(pod) && (synced || hasSigned) {
		g.syncedPods[ordinal] = syncedPod{pod.UID, gate.Exits(pod), t}
	}
	if was.pod != pod.UID || gate.Exits(pod) <= was.exits {
		return nil
	}
	return fault.New(fault.TimedOut, "%s %w: %s", c.Title(ordinal), errTrialFailed, workload.ExplainExit(ctx, g.s.Clients, pod))
}

// errTrialFailed is in the error of a pod that worked at first.
var errTrialFailed = errors.New("failed after it had started")

// RecheckTrials returns an error if a node that this run has verified has failed since. Its revision then counts as
// failed, so that reconcile does not continue the rollout.
func (g *Runner) RecheckTrials(ctx context.Context, c *census.Census) error {
	for _, o := range slices.Sorted(maps.Keys(g.syncedPods)) {
		t := g.syncedPods[o].trial
		failure := g.checkProcess(ctx, c, o, t)
		if failure == nil || g.awaitsUpgrade(c.Units.Each[o].Pod) {
			continue
		}
		if t.FromRevision != t.ToRevision {
			failed := g.Facts(c.Units).Change(o, t.ToRevision)
			if err := g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) { network.FailRollout(n, failed...) }); err != nil {
				return err
			}
		}
		return fault.New(fault.Refused, "no further validator is restarted").Because("%w", failure).
			Hint("if the change is the cause, %s; then run: %s", remedy.FixTemplate.As("fix or revert it"), remedy.Roll())
	}
	return nil
}

// followTrial extends missing, the description of what a node still has to do, with the rest of its trial period.
// While the validator signs, its jail deadline is cleared. It gets a new deadline if it stops signing.
func (p *prover) followTrial(ctx context.Context, c *census.Census, ordinal int, missing string) (string, error) {
	t, v, pod := p.Pending(ordinal), c.Get(ordinal), c.Units.Each[ordinal].Pod
	if !transition.Of(t).Trial || t.TrialSeconds == 0 || v == nil {
		return missing, nil
	}
	one := roster.Ordinals{ordinal}
	if missing != "" {
		if !p.tried.Has(ordinal) || t.JailHeight > 0 || c.Streak(v.Identity.Address) > 0 {
			return missing, nil
		}
		if blocks := gate.MayMiss(ctx, p.s, c, v); blocks >= 0 {
			return missing, p.Edit(ctx, one, func(t *v1alpha1.Transition) { t.Height, t.JailHeight = c.Height, c.Height+blocks })
		}
		return missing, nil
	}
	length := time.Duration(t.TrialSeconds) * time.Second
	if !workload.Ready(pod) || p.s.Now().Sub(workload.Readiness(pod).LastTransitionTime.Time) >= length {
		return "", nil
	}
	// A pod whose readiness keeps changing must not extend the wait forever.
	if !p.tried.Has(ordinal) {
		p.tried, p.trialEnd = p.tried.And(one), time.Now().Add(length)
	}
	missing = "to stay ready for its trial of " + length.String()
	if t.JailHeight == 0 {
		return missing, nil
	}
	p.NoteOutage(c, v, t)
	return missing, p.Edit(ctx, one, func(t *v1alpha1.Transition) { t.JailHeight = 0 })
}

// setLateDeadline sets a jail deadline for a validator that was not signing before its restart, once its node has
// synced or fails to start. More waiting cannot help then, and a rollback could still prevent the jailing.
func (g *Runner) setLateDeadline(ctx context.Context, c *census.Census, v *census.Validator, t *v1alpha1.Transition) error {
	if t.JailHeight > 0 || t.Pause ||
		!transition.RevertibleTrial(t) || control.Disabled("late-deadline") {
		return nil
	}
	fails := gate.FailsToStart(v, t)
	if synced, _ := c.Synced(v); !synced && !fails {
		return nil
	}
	if c.Interval <= 0 || c.Halted() || c.Streak(v.Identity.Address) > 0 {
		return nil
	}
	blocks := gate.MayMiss(ctx, g.s, c, v)
	if blocks < g.RestartBlocks(c) || !fails && blocks < 2*g.RestartBlocks(c) {
		return nil
	}
	return g.Edit(ctx, roster.Ordinals{v.Ordinal}, func(t *v1alpha1.Transition) { t.Height, t.JailHeight = c.Height, c.Height+blocks })
}
