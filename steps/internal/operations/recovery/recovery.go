// Package recovery implements the operation recover, which restarts all nodes of a halted chain.
package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// recovery executes the restarts of one run. It records each restart in the ValidatorNetwork's status (as a
// "transition"), so that a later run can finish the restart if this run is interrupted.
type recovery struct {
	*restart.Runner
	s *step.Session
}

// Run executes the plan that Plan has recorded in the status.
func Run(ctx context.Context, session *step.Session, timeouts readiness.Patience) (step.Result, error) {
	recoveryPlan, err := plan.Recorded(session.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	rec := &recovery{restart.New(session, timeouts), session}
	if recoveryPlan.Recovering == nil {
		return step.Result{Message: "the plan has no validator to restart"}, rec.Settle(ctx)
	}
	units, err := rec.Units(ctx)
	if err != nil {
		return step.Result{}, err
	}
	batch, err := planTransitions(ctx, session, units, recoveryPlan.Height, recoveryPlan.Recovering.Image)
	if err == nil {
		err = rec.begin(ctx, units, batch)
	}
	if err == nil {
		err = rec.Settle(ctx)
	}
	if err == nil {
		err = Verify(ctx, session, recoveryPlan.Recovering.Image)
	}
	if err == nil {
		err = upgrade.BypassHub(ctx, session, rec.Runner)
	}
	if err != nil {
		return step.Result{}, err
	}
	validatorCount := len(roster.WithoutFollowers(slices.Collect(maps.Keys(batch))))
	message := fmt.Sprintf("the chain has resumed; %s restarted and signing again", plan.Count(validatorCount, "validator"))
	if validatorCount < len(batch) {
		message += ", with " + plan.Count(len(batch)-validatorCount, "follower")
	}
	session.Event(ctx, network.Normal, "Recovered", message)
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(len(batch))}}, nil
}

// Verify returns an error if the chain has resumed, but a node was not started, or lacks the requested pod template
// or image.
func Verify(ctx context.Context, session *step.Session, image string) error {
	units, err := session.Workload.List(ctx)
	if err != nil {
		return err
	}
	followers, _ := recoveredFollowers(ctx, session, units, image)
	lacksImage := func(unit workload.Unit) bool {
		return unit.Pod != nil && image != "" && workload.NodeContainer(unit.Pod).Image != image
	}
	for _, ordinal := range recovered(ctx, session, units).And(followers) {
		switch unit := units.Each[ordinal]; {
		case !unit.Asked:
			return fault.New(fault.Refused, "the chain has resumed before %s was started", units.Order.Title(ordinal)).
				Hint("run: %s", remedy.Scale(len(session.Wanted)))
		case unit.Old || lacksImage(unit):
			return fault.New(fault.Refused, "the chain has resumed, but %s lacks the pod template or the image", units.Order.Title(ordinal)).
				Hint("%s, then run: %s", remedy.FixTemplate.As("check the image in the pod template"), remedy.Roll())
		}
	}
	return nil
}
