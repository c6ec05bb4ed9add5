package membership

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
)

// silenceLimit bounds the double-sign check. It equals the default of the step scale.
var silenceLimit = step.Limit{Blocks: 30, Floor: 2 * time.Minute}

// RestoreUnchanged starts the missing pods of the validators whose Secrets still hold the keys recorded in the
// status. It is called when the Secret of another validator has stopped a scale-up. The chain may need the missing
// pods, and would jail their validators.
func RestoreUnchanged(ctx context.Context, s *step.Session, u *workload.Units) error {
	missing := missingWithRecordedKeys(ctx, s, u)
	if len(missing) == 0 {
		return nil
	}
	if err := workload.RefuseOwned(u.Set); err != nil {
		return err
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	switch {
	case errors.Is(err, census.ErrNoWitness) && fault.Is(err, fault.Transient):
		err = recovery.RequireHalt(ctx, s)
		if err == nil {
			u, err = s.Workload.List(ctx)
			c = &census.Census{Units: u}
		}
	case err == nil:
		c, err = awaitSafeStart(ctx, s, c, missing.And(u.Asked()), silenceLimit)
	}
	if err != nil {
		return err
	}
	// A pod that was stopped during the wait has not been checked.
	if len(u.Asked().Without(c.Units.Asked())) > 0 || !slices.Equal(missing, missingWithRecordedKeys(ctx, s, c.Units)) {
		return fault.New(fault.Transient, "the pods or the Secrets have changed during the double-sign check")
	}
	changed, err := runPods(ctx, s, c, missing.And(c.Units.Asked()))
	if changed && err == nil {
		s.Event(ctx, network.Normal, "Scaled", "started the missing members "+strings.Join(s.Order.Names(missing), ", "))
	}
	return err
}

// missingWithRecordedKeys returns the missing pods that would start with their recorded keys. A shared StatefulSet cannot skip an
// ordinal, so the list then ends at the first pod that may not start.
func missingWithRecordedKeys(ctx context.Context, s *step.Session, u *workload.Units) (pods roster.Ordinals) {
	for _, o := range plan.MissingPods(s.Network, u, s.Wanted) {
		e := network.Entry(s.Network, o)
		// A change of the key or of the data may have stopped the pod on purpose.
		mayStart := e != nil && !transition.Of(e.Transition).KeepsRevision()
		if mayStart && admission.IntendRecordedKey(ctx, s, u, o, &v1alpha1.Transition{}) == nil {
			pods = append(pods, o)
		} else if u.Set != nil {
			break
		}
	}
	return pods
}
