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

// recovery executes the restarts of one run. Each is recorded in the ValidatorNetwork's status as a transition of
// the kind Recover, so that a later run can finish it.
type recovery struct {
	*restart.Runner
	s *step.Session
}

// Run carries out the recorded plan.
func Run(ctx context.Context, s *step.Session, patience readiness.Patience) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	r := &recovery{restart.New(s, patience), s}
	if p.Recovering == nil {
		return step.Result{Message: "the plan has no validator to restart"}, r.Settle(ctx)
	}
	u, err := r.Units(ctx)
	if err != nil {
		return step.Result{}, err
	}
	batch, err := planTransitions(ctx, s, u, p.Height, p.Recovering.Image)
	if err == nil {
		err = r.begin(ctx, u, batch)
	}
	if err == nil {
		err = r.Settle(ctx)
	}
	if err == nil {
		err = Verify(ctx, s, p.Recovering.Image)
	}
	if err == nil {
		err = upgrade.BypassHub(ctx, s, r.Runner)
	}
	if err != nil {
		return step.Result{}, err
	}
	validators := len(roster.WithoutFollowers(slices.Collect(maps.Keys(batch))))
	message := fmt.Sprintf("the chain has resumed; %s restarted and signing again", plan.Count(validators, "validator"))
	if validators < len(batch) {
		message += ", with " + plan.Count(len(batch)-validators, "follower")
	}
	s.Event(ctx, network.Normal, "Recovered", message)
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(len(batch))}}, nil
}

// Verify returns an error if the chain has resumed, but a node was not started, or lacks the requested pod template
// or image.
func Verify(ctx context.Context, s *step.Session, image string) error {
	u, err := s.Workload.List(ctx)
	if err != nil {
		return err
	}
	followers, _ := recoveredFollowers(ctx, s, u, image)
	lacksImage := func(unit workload.Unit) bool {
		return unit.Pod != nil && image != "" && workload.NodeContainer(unit.Pod).Image != image
	}
	for _, o := range recovered(ctx, s, u).And(followers) {
		switch unit := u.Each[o]; {
		case !unit.Asked:
			return fault.New(fault.Refused, "the chain has resumed before %s was started", u.Order.Title(o)).
				Hint("run: %s", remedy.Scale(len(s.Wanted)))
		case unit.Old || lacksImage(unit):
			return fault.New(fault.Refused, "the chain has resumed, but %s lacks the pod template or the image", u.Order.Title(o)).
				Hint("%s, then run: %s", remedy.FixTemplate.As("check the image in the pod template"), remedy.Roll())
		}
	}
	return nil
}
