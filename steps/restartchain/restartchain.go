// Package restartchain is the step that restarts all validators of a halted chain together.
//
// The plan has proven the halt. The step writes the image into the pod templates, replaces every pod
// with the current template, and starts the pods of members that have none. It succeeds when each
// member signs new blocks from its new pod. If the chain resumes by itself first, no pod that may vote is
// deleted. The restarts are recorded in the roster first, so that any later run can finish them.
//
// The step never rolls back: a missing block is no evidence against a pod template. It does not change
// a volume, a block or a signing state.
package restartchain

import (
	"context"
	"fmt"
	"strconv"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
}

// Step is restart-chain.
var Step = step.New("restart-chain", "restart all validators of a halted chain together, and verify new blocks", restart, step.UnderLock("no validator is restarted"))

func restart(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	gate := transition.NewGate(s, c.Patience)
	if p.Recovering == nil {
		return step.Result{Message: "the plan has no validator to restart"}, gate.Settle(ctx)
	}
	u, err := gate.Units(ctx)
	if err != nil {
		return step.Result{}, err
	}
	batch, err := transition.PlanRecovery(ctx, s, u, p.Height, p.Recovering.Image)
	if err == nil {
		err = gate.Recover(ctx, batch)
	}
	if err == nil {
		err = gate.Settle(ctx)
	}
	if err == nil {
		err = Verify(ctx, s, p.Recovering.Image)
	}
	if err != nil {
		return step.Result{}, err
	}
	message := fmt.Sprintf("the chain has resumed; %s restarted and signing again", plan.Count(len(batch), "validator"))
	s.Event(ctx, network.Normal, "Recovered", message)
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(len(batch))}}, nil
}

// Verify returns an error if a chain has resumed without a part of the requested recovery.
func Verify(ctx context.Context, s *step.Session, image string) error {
	u, err := s.Workload.List(ctx)
	if err != nil {
		return err
	}
	for _, o := range plan.Recovered(s.Network, u, s.Wanted) {
		switch unit := u.Each[o]; {
		case !unit.Asked:
			return fault.New(fault.Refused, "the chain has resumed before %s was started", u.Order.Title(o)).Hint("run: kubectl rollcall scale %d", len(s.Wanted))
		case unit.Old || unit.Pod != nil && image != "" && workload.NodeContainer(unit.Pod).Image != image:
			return fault.New(fault.Refused, "the chain has resumed, but %s lacks the pod template or the image", u.Order.Title(o)).
				Hint("check the image in the pod template, then run: kubectl rollcall roll")
		}
	}
	return nil
}
