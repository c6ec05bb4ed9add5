package cli

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const (
	// workflowStartTimeout is how long a Workflow may wait for an Argo controller to start it. After that, the plugin deletes a Workflow that
	// it has submitted.
	workflowStartTimeout = time.Minute
	// statusPollInterval is how often the ValidatorNetwork's status is checked. The last line of the run's log also triggers a check, so this
	// interval matters only if the log is unavailable.
	statusPollInterval = 2 * time.Second
)

// awaitRun waits until a run (the Workflow or Job of an operation) has ended.
//
// The ValidatorNetwork's status shows a success several seconds before the Workflow or Job does, so awaitRun watches both. succeededEarly is
// true if the status showed the success first. A failure in the status does not end the wait, because the Argo or Job controller may still
// retry the run.
func (t *target) awaitRun(
	ctx context.Context, runner runs.Runner, followOptions runs.FollowOptions, logs *logStreamer, dryRun bool,
) (outcome runs.Outcome, succeededEarly bool, err error) {
	run := t.run
	followCtx, stop := context.WithCancel(ctx)
	defer stop()
	var statusPoller sync.WaitGroup
	if !dryRun { // a dry run is not recorded in the ValidatorNetwork's status
		statusPoller.Go(func() {
			succeededEarly = t.awaitSuccess(followCtx, run, logs.ReleaseStepReached())
			stop()
		})
	}
	outcome, err = runner.Follow(followCtx, run, followOptions)
	stop()
	statusPoller.Wait()
	if succeededEarly {
		return runs.Outcome{Succeeded: true, UID: run.UID}, true, nil
	}
	return outcome, false, err
}

// awaitSuccess polls the ValidatorNetwork's status, and also checks it whenever checkNow delivers. It returns true once the run has succeeded,
// and false when ctx ends.
func (t *target) awaitSuccess(ctx context.Context, run runs.Run, checkNow <-chan struct{}) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-checkNow:
		case <-time.After(statusPollInterval):
		}
		if t.hasSucceeded(ctx, run) {
			return true
		}
	}
}

// hasSucceeded reports whether the ValidatorNetwork's status records the success of the run's operation, and the run no longer holds the
// network's lock. Another run may hold the lock already. hasSucceeded returns false after any error, such as a missing permission to read the
// lock. The caller then gets the result from the Workflow or Job.
func (t *target) hasSucceeded(ctx context.Context, run runs.Run) bool {
	s, operation := t.session, t.session.Common.Operation
	n, err := s.Store.Get(ctx)
	if err != nil || runs.FindSucceededOperation(n, run.UID, operation) == nil {
		return false
	}
	networkLock, err := s.NewReadOnlyLock(n)
	if err != nil {
		return false
	}
	lockState, err := networkLock.InspectHolder(ctx)
	if err != nil {
		return false
	}
	if lockState.Info.IsHeld && lockState.Info.Holder.Run.UID == run.UID {
		return false
	}
	t.record = network.FindOperation(n, run.UID, operation)
	return true
}
