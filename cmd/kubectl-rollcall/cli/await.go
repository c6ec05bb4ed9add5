package cli

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/runs"
)

const (
	// startTimeout is how long a Workflow may wait for an Argo controller before the plugin withdraws it.
	startTimeout = time.Minute
	// statusPoll is how often the ValidatorNetwork's status is checked. The last line of the run's log also triggers a
	// check, so this interval matters only if the log is unavailable.
	statusPoll = 2 * time.Second
)

// await waits until a run (the Workflow or Job of an operation) has ended. early is true if the ValidatorNetwork's
// status showed the success first; the kubelet and the controller report it several seconds later. A failure is
// never reported early, because the controller may still retry the run.
func (t *target) await(
	ctx context.Context, runner runs.Runner, watch runs.Watch, logs *logFollower, dryRun bool,
) (outcome runs.Outcome, early bool, err error) {
	run := t.run
	following, stop := context.WithCancel(ctx)
	defer stop()
	var status sync.WaitGroup
	if !dryRun { // a dry run is not recorded
		status.Go(func() {
			early = t.awaitSuccess(following, run, logs.Released())
			stop()
		})
	}
	outcome, err = runner.Follow(following, run, watch)
	stop()
	status.Wait()
	if early {
		return runs.Outcome{Succeeded: true, UID: run.UID}, true, nil
	}
	return outcome, false, err
}

// awaitSuccess returns true once the run has succeeded, and false when ctx ends.
func (t *target) awaitSuccess(ctx context.Context, run runs.Run, check <-chan struct{}) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-check:
		case <-time.After(statusPoll):
		}
		if t.succeeded(ctx, run) {
			return true
		}
	}
}

// succeeded reports whether the status records the success of the run's operation, and the run no
// longer holds the lock. Another run may hold it already. After an error, such as a missing
// permission to read the lock, it returns false, and the controller reports the result.
func (t *target) succeeded(ctx context.Context, run runs.Run) bool {
	s, operation := t.session, string(t.session.Common.Operation)
	n, err := s.Store.Get(ctx)
	if err != nil || runs.Succeeded(n, run.UID, operation) == nil {
		return false
	}
	l, err := s.LockView(n)
	if err != nil {
		return false
	}
	standing, err := l.Look(ctx)
	if err != nil {
		return false
	}
	if standing.Info.Held && standing.Info.Holder.Run.UID == run.UID {
		return false
	}
	// Read the status again. With an older Rollcall image, a retry may have overwritten the operation's entry and
	// released the lock since the first read.
	n, err = s.Store.Get(ctx)
	return err == nil && runs.Succeeded(n, run.UID, operation) != nil
}
