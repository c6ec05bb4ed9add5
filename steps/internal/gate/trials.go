package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that a new pod signs about the same share of blocks as the previous pod and the other validators.
// The measurement for one pod is called a trial. A Verifier checks the nodes after a restart, using a census.

// ErrSignsTooFew reports that a new pod signs clearly fewer blocks than expected.
var ErrSignsTooFew = errors.New("misses too many blocks")

// podTrial is the measurement of one pod's signatures.
type podTrial struct {
	*census.Trial
	pod types.UID
}

// ObserveSignatures counts the signatures of the validators' new pods. The session estimates from all validators how
// many missed votes are normal; the new pods are left out of that estimate. Call it before UnmetRequirement.
// pendingRestart returns the record of a validator's unfinished restart, or nil.
func (vf *Verifier) ObserveSignatures(
	ctx context.Context, observed *census.Census, ordinals roster.Ordinals, pendingRestart func(int) *v1alpha1.Transition,
) {
	var trials []*census.Trial
	for _, ordinal := range ordinals {
		validator, pod, restart := observed.Get(ordinal), observed.NodeStates.ByOrdinal[ordinal].Pod, pendingRestart(ordinal)
		inSet := validator != nil && validator.SetEntry != nil
		signsFromNewPod := inSet && pod != nil && (restart == nil || string(pod.UID) != restart.Pod)
		if !signsFromNewPod || guardswitch.DisabledByTest("restart-proof") {
			delete(vf.trials, ordinal)
			continue
		}
		address := validator.Identity.Address
		if existing := vf.trials[ordinal]; existing.pod != pod.UID || existing.Address != address {
			trial := &census.Trial{Address: address, CountAboveHeight: observed.Height, PreviousPod: previousPodOf(observed, address, restart),
				TestsNewTemplate: transition.TestsNewRevision(restart)}
			vf.trials[ordinal] = podTrial{trial, pod.UID}
		}
		trials = append(trials, vf.trials[ordinal].Trial)
	}
	vf.session.ObserveTrials(ctx, observed, trials)
}

// previousPodOf describes the pod that a restart replaces. If the restart is nil, the current pod is compared with
// its own earlier blocks.
func previousPodOf(observed *census.Census, address string, restart *v1alpha1.Transition) census.PreviousPod {
	if restart == nil {
		return census.PreviousPod{Address: address, Height: observed.Height}
	}
	previous := census.PreviousPod{Address: cmp.Or(restart.FromKey, address), Height: restart.Height}
	if restart.Before == nil {
		return previous
	}
	// Prefer the heights that were recorded before the restart. restart.Height is less reliable: it is overwritten if
	// the restart later gets a new deadline for avoiding a jailing.
	previous.Height = cmp.Or(max(restart.Before.DataHeight, restart.Before.BlockHeight), restart.Height)
	if restart.Before.PodCreated != nil && !transition.TraitsOf(restart).IsRollback {
		previous.Created = restart.Before.PodCreated.Time
	}
	return previous
}

// CheckSigningShare returns an error if an observed pod signs clearly fewer blocks than expected.
func (vf *Verifier) CheckSigningShare(observed *census.Census, ordinal int) error {
	trial, isMeasured := vf.trials[ordinal]
	if !isMeasured || trial.DescribeShortfall() == "" {
		return nil
	}
	return fault.New(fault.TimedOut, "%s %w: %s", observed.DisplayName(ordinal), ErrSignsTooFew, trial.DescribeShortfall())
}

// NeedsMoreBlocks reports whether an observed pod signs, but more blocks are needed to measure its share.
func (vf *Verifier) NeedsMoreBlocks(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(ordinal int) bool {
		trial, isMeasured := vf.trials[ordinal]
		return isMeasured && trial.NeedsMoreBlocks()
	})
}
