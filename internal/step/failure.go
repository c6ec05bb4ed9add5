package step

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Event records an event; a failure to record it is only logged.
func (s *Session) Event(ctx context.Context, t network.EventType, reason, note string) {
	if err := s.Store.Event(ctx, s.Network, t, reason, s.Step, note); err != nil {
		s.Log.Warn("cannot record the event", "error", err)
	}
}

// recordTimeout bounds the recording of a failure after the step's context ended.
const recordTimeout = 8 * time.Second

// censusTimeout bounds the census after a failure. It allows for one node that times out.
const censusTimeout = 8 * time.Second

// censusAfterFailure observes the pods and the chain again, so that the Ready condition is accurate after a failed run.
// It returns nil if that is impossible, and Ready then becomes false. final is true if no retry follows.
func (s *Session) censusAfterFailure(ctx context.Context, final bool) *census.Census {
	loaded := s.Adapter != nil && s.Network != nil // Network is nil after a failed write
	if ctx.Err() != nil || !loaded || s.Network.Status.Bonded == 0 {
		return nil
	}
	// The lock is no longer renewed, and must last until the failure is recorded.
	ctx, cancel := context.WithTimeout(ctx, min(censusTimeout, time.Until(s.Held.Deadline())/2))
	defer cancel()
	defer s.Focus(nil)()
	found, err := s.Take(ctx, census.Options{})
	if err != nil {
		s.Log.Debug("no census after the failure", "error", Line(err))
		return nil
	}
	if final {
		s.ReadSecretKeys(ctx, found, s.suspectedSecrets(found))
	}
	return found
}

// suspectedSecrets returns the validators whose Secrets a failed run may have left with an unaccepted key. The watcher
// does not read every Secret, so it relies on status.roster to report these.
func (s *Session) suspectedSecrets(c *census.Census) roster.Ordinals {
	if s.Step == "load-keys" {
		return c.Ordinals()
	}
	if !operation.Of(s.Common.Operation).ChangesKey {
		return nil
	}
	return slices.DeleteFunc(c.Ordinals(), func(o int) bool { return !slices.Contains(s.Common.Names, c.Units.Order.Name(o)) })
}

// failureMessage returns what the status records about the error of a step.
func (s *Session) failureMessage(ctx context.Context, err error) remedy.Advice {
	line := Advice(err)
	// The Stalled condition must name a next step, even if the error has none.
	switch {
	case fault.Describe(err).Next != "":
	case errors.Is(ctx.Err(), context.Canceled):
		line = remedy.New("stopped by a signal: %s; %s", line, remedy.Resume)
	case ctx.Err() != nil || line.HasCommandLine():
	case fault.Is(err, fault.Transient):
		line = remedy.New("%s; %s, or find the cause with: %s", line, remedy.Resume, remedy.Doctor())
	default:
		line = remedy.New("%s; find the cause with: %s", line, remedy.Doctor())
	}
	if s.Common.Resume && errors.Is(err, workload.ErrUnknown) {
		line = network.Postponed(line)
	}
	return line
}

// recordFailureBeforeLock counts the failure of a repair that has no lock yet. No user reads its exit code.
func (s *Session) recordFailureBeforeLock(ctx context.Context, err error) {
	code := fault.CodeOf(err)
	lockUnavailable := code == fault.LockBusy || code == fault.LockLost
	realRepair := s.Common.Repair && !s.Common.DryRun && s.Network != nil
	if !realRepair || lockUnavailable || ctx.Err() != nil {
		return
	}
	message := s.failureMessage(ctx, err)
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	_, err = s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.FailBeforeLock(n, string(s.Common.Operation), code, message, s.Now())
	})
	if err != nil && !fault.Is(err, fault.LockLost) {
		s.Log.Warn("cannot record the failure", "error", err)
	}
}

// recordFailure writes a step's failure to the ValidatorNetwork's status, unless another run has taken over the lock.
// It also releases the lock if the run ends here: if a retry would not help, or if a signal has canceled ctx. Other
// runs then need not wait for Argo's exit handler or for the lock's TTL.
func (s *Session) recordFailure(ctx context.Context, err error) {
	code := fault.CodeOf(err)
	if s.Held == nil || code == fault.LockLost {
		return
	}
	final := ctx.Err() != nil || code != fault.Transient
	line := s.failureMessage(ctx, err)
	found := s.censusAfterFailure(ctx, final)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	n, recordErr := s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		changed := network.Fail(n, s.Common.RunUID, s.Step, code.String(), line, s.Now())
		if changed {
			network.Classify(n, fault.SubjectOf(err))
			network.CountFailure(n, code, s.Now())
		}
		if changed && !final && !s.Common.Repair { // reconcile repeats a repair, and reports that it fails
			network.ExpectRetry(n)
		}
		if changed && found != nil {
			network.Recheck(n, found)
		}
		if final && n.Status.LockHolder != "" {
			n.Status.LockHolder, changed = "", true
		}
		return changed
	})
	if recordErr == nil {
		recordErr = s.Store.Event(ctx, n, network.Warning, code.String(), s.Step, line.String())
	}
	if recordErr != nil {
		s.Log.Warn("cannot record the failure", "error", recordErr)
	}
	if final {
		if releaseErr := s.Held.Release(ctx); releaseErr != nil {
			s.Log.Warn("cannot release the lock", "error", releaseErr)
		}
	}
}
