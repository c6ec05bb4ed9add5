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

// silenceLimit is the default of the step scale for the double-sign check.
var silenceLimit = step.Limit{Blocks: 30, Floor: 2 * time.Minute}

// RestoreUnchanged starts the missing pods of the members whose Secrets have their recorded keys. It is for a
// scale-up that another validator's Secret has stopped: the chain may need those pods, and would jail their validators.
func RestoreUnchanged(ctx context.Context, s *step.Session, u *workload.Units) error {
	missing := unchanged(ctx, s, u)
	if len(missing) == 0 {
		return nil
	}
	if err := workload.RefuseOwned(u.Set); err != nil {
		return err
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	switch {
	case errors.Is(err, census.ErrNoWitness) && fault.Is(err, fault.Transient):
		if err = recovery.RequireHalt(ctx, s); err == nil {
			u, err = s.Workload.List(ctx)
			c = &census.Census{Units: u}
		}
	case err == nil:
		c, err = untilMayStart(ctx, s, c, missing.And(u.Asked()), silenceLimit)
	}
	if err != nil {
		return err
	}
	// A pod that was stopped during the wait has not been checked.
	if len(u.Asked().Without(c.Units.Asked())) > 0 || !slices.Equal(missing, unchanged(ctx, s, c.Units)) {
		return fault.New(fault.Transient, "the pods or the Secrets have changed during the double-sign check")
	}
	changed, err := runPods(ctx, s, c, missing.And(c.Units.Asked()))
	if changed && err == nil {
		s.Event(ctx, network.Normal, "Scaled", "started the missing members "+strings.Join(s.Order.Names(missing), ", "))
	}
	return err
}

// unchanged returns the missing pods that would get their recorded keys. A shared StatefulSet cannot skip a pod.
func unchanged(ctx context.Context, s *step.Session, u *workload.Units) (pods roster.Ordinals) {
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
