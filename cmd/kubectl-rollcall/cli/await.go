package cli

import (
	"context"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/runs"
)

const (
	// startTimeout is how long a Workflow may wait for a controller before it is withdrawn.
	startTimeout = time.Minute
	// statusPoll matters only if the run's log is unavailable: its last line triggers a check too.
	statusPoll = 2 * time.Second
)

// await waits until a run has ended. early is true if the ValidatorNetwork's status has shown its
// success, which the kubelet and the controller report several seconds later. A failure always
// waits for the controller, which alone knows whether it retries the run.
func (t *target) await(ctx context.Context, by runs.Runner, watch runs.Watch, logs *follower, dryRun bool) (end runs.Outcome, early bool, err error) {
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
	end, err = by.Follow(following, run, watch)
	stop()
	if status.Wait(); early {
		return runs.Outcome{Succeeded: true, UID: run.UID}, true, nil
	}
	return end, false, err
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
	if standing, err := l.Look(ctx); err != nil || standing.Info.Held && standing.Info.Holder.Run.UID == run.UID {
		return false
	}
	// With an older image, a retry may have replaced the record and released the lock meanwhile.
	n, err = s.Store.Get(ctx)
	return err == nil && runs.Succeeded(n, run.UID, operation) != nil
}
