// Package recovery implements the operation recover, which restarts all nodes of a halted chain.
package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// recovery executes the restarts of one run. It records each restart in the ValidatorNetwork's status (as a
// "transition"), so that a later run can finish the restart if this run is interrupted.
type recovery struct {
	*restart.Runner
	session *step.Session
}

// Run executes the plan that Plan has recorded in the status.
func Run(ctx context.Context, session *step.Session, timeouts readiness.Timeouts) (step.Result, error) {
	recoveryPlan, err := plan.FromStatus(session.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	rec := &recovery{restart.New(session, timeouts), session}
	if recoveryPlan.Recovery == nil {
		return step.Result{Message: "the plan has no validator to restart"}, rec.KeepRevisionsOnEviction(ctx)
	}
	nodeStates, err := rec.ListNodeStates(ctx)
	if err != nil {
		return step.Result{}, err
	}
	batch, err := planTransitions(ctx, session, nodeStates, recoveryPlan.Height, recoveryPlan.Recovery.Image)
	if err == nil {
		err = rec.recordAndRestart(ctx, nodeStates, batch)
	}
	if err == nil {
		err = rec.KeepRevisionsOnEviction(ctx)
	}
	if err == nil {
		err = Verify(ctx, session, recoveryPlan.Recovery.Image)
	}
	if err == nil {
		err = haltrestart.AddSecondPeerPath(ctx, session, rec.Runner)
	}
	if err != nil {
		return step.Result{}, err
	}
	validatorCount := len(roster.WithoutFollowers(slices.Collect(maps.Keys(batch))))
	message := fmt.Sprintf("the chain has resumed; %s restarted and signing again", plan.CountNoun(validatorCount, "validator"))
	if validatorCount < len(batch) {
		message += ", with " + plan.CountNoun(len(batch)-validatorCount, "follower")
	}
	session.RecordEvent(ctx, network.EventNormal, v1alpha1.EventRecovered, message)
	return step.Result{Message: message, Outputs: map[string]string{"restarted": strconv.Itoa(len(batch))}}, nil
}

// Verify returns an error if the chain has resumed, but a node was not started, or lacks the requested pod template
// or image.
func Verify(ctx context.Context, session *step.Session, image string) error {
	nodeStates, err := session.Workload.List(ctx)
	if err != nil {
		return err
	}
	followers, _ := followersToRestart(ctx, session, nodeStates, image)
	lacksImage := func(nodeState workload.NodeState) bool {
		return nodeState.Pod != nil && image != "" && workload.NodeContainer(nodeState.Pod).Image != image
	}
	for _, ordinal := range validatorsToRestart(ctx, session, nodeStates).Union(followers) {
		switch nodeState := nodeStates.ByOrdinal[ordinal]; {
		case !nodeState.ExpectsPod:
			return fault.New(fault.Refused, "the chain has resumed before %s was started", nodeStates.Layout.DisplayName(ordinal)).
				WithAdvice("run: %s", remedy.Scale(len(session.DesiredValidators)))
		case nodeState.IsOutdated || lacksImage(nodeState):
			return fault.New(fault.Refused, "the chain has resumed, but %s lacks the pod template or the image", nodeStates.Layout.DisplayName(ordinal)).
				WithAdvice("%s, then run: %s", remedy.FixTemplate.WithText("check the image in the pod template"), remedy.RollOutdated())
		}
	}
	return nil
}
