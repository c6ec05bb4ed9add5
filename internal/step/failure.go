package step

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file records a failed step in the ValidatorNetwork's status. It also takes a census so that the status shows the
// state that the failure has left behind.

// RecordEvent records a Kubernetes Event about the network. A failure to record it is only logged.
func (s *Session) RecordEvent(ctx context.Context, eventType network.EventType, reason, note string) {
	if err := s.Store.RecordEvent(ctx, s.Network, eventType, reason, s.Step, note); err != nil {
		s.Log.Warn("cannot record the event", "error", err)
	}
}

// recordTimeout bounds the recording of a failure after the step's context ended.
const recordTimeout = 8 * time.Second

// censusTimeout bounds the census after a failure. It is long enough for the request to one chain node to time out.
const censusTimeout = 8 * time.Second

// censusAfterFailure observes the pods and the chain again, so that the Ready condition is accurate after a failed run.
// It returns nil if that is impossible, and Ready then becomes false. isFinal is true if no retry follows.
func (s *Session) censusAfterFailure(ctx context.Context, isFinal bool) *census.Census {
	loaded := s.Adapter != nil && s.Network != nil // Network is nil after a failed write
	if ctx.Err() != nil || !loaded || s.Network.Status.Bonded == 0 {
		return nil
	}
	// The lock is no longer renewed, and must last until the failure is recorded.
	ctx, cancel := context.WithTimeout(ctx, min(censusTimeout, time.Until(s.LockHold.Deadline())/2))
	defer cancel()
	restoreRequiredClusters := s.RequireOnlyClustersOf(nil) // tolerate any cluster that cannot be read
	defer restoreRequiredClusters()
	observed, err := s.TakeCensus(ctx, census.Options{})
	if err != nil {
		s.Log.Debug("no census after the failure", "error", ErrorLine(err))
		return nil
	}
	if isFinal {
		s.RefreshKeyMismatches(ctx, observed, s.suspectedSecrets(observed))
	}
	return observed
}

// suspectedSecrets returns the validators whose Secrets should be read after this failure, because they might hold
// another consensus key than status.roster records. These are all validators if the step load-keys has failed, and the
// named validators if a key change has failed.
//
// The caller records each mismatch in the status. The watcher (the Deployment that reconciles continuously) depends on
// that record, because it reads a Secret only if the status indicates a problem with it.
func (s *Session) suspectedSecrets(observed *census.Census) roster.Ordinals {
	if s.Step == "load-keys" {
		return observed.Ordinals()
	}
	if !operation.Get(s.Common.Operation).ChangesKey {
		return nil
	}
	return slices.DeleteFunc(observed.Ordinals(), func(ordinal int) bool {
		return !slices.Contains(s.Common.Names, observed.NodeStates.Layout.Name(ordinal))
	})
}

// failureMessage returns what the status records about the error of a step.
func (s *Session) failureMessage(ctx context.Context, err error) remedy.Advice {
	message := ErrorAdvice(err)
	// The Stalled condition must name a next step, even if the error has none.
	switch {
	case fault.Describe(err).Next != "": // the error already has advice
	case errors.Is(ctx.Err(), context.Canceled):
		message = remedy.New("stopped by a signal: %s; %s", message, remedy.RunAgainToResume)
	case ctx.Err() != nil || message.HasCommandLine(): // a deadline has passed, or the message already names a command
	case fault.HasCode(err, fault.Transient):
		message = remedy.New("%s; %s, or find the cause with: %s", message, remedy.RunAgainToResume, remedy.Doctor())
	default:
		message = remedy.New("%s; find the cause with: %s", message, remedy.Doctor())
	}
	if s.Common.Resume && errors.Is(err, workload.ErrClusterUnreadable) {
		message = network.MarkPostponed(message)
	}
	return message
}

// recordFailureBeforeLock records the failure of an automatic repair that does not hold the lock yet. No user watches
// such a run, so the status is the only place where the failure would be seen.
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
	endedHolder := s.endedLockHolder(ctx)
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	_, err = s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.RecordFailureBeforeLock(n, endedHolder, string(s.Common.Operation), code, message, s.Now())
	})
	if err != nil && !fault.HasCode(err, fault.LockLost) {
		s.Log.Warn("cannot record the failure", "error", err)
	}
}

// endedLockHolder returns status.lockHolder if that run is known to have ended, and otherwise "". The status names a
// dead run until a repair takes over its lock.
func (s *Session) endedLockHolder(ctx context.Context) string {
	if s.Network.Status.LockHolder == "" {
		return ""
	}
	networkLock, err := s.NewReadOnlyLock(s.Network)
	if err != nil {
		return ""
	}
	state, err := networkLock.InspectHolder(ctx)
	if err != nil || state.IsBusy() {
		return ""
	}
	return s.Network.Status.LockHolder
}

// recordFailure writes a step's failure to the ValidatorNetwork's status, unless another run has taken over the lock.
// It also releases the lock if the run ends here, so that other runs need not wait for the end of its Workflow or for the
// lock's TTL. The run ends here if a retry would not help or is not left, or if a signal has canceled ctx.
func (s *Session) recordFailure(ctx context.Context, err error) {
	code := fault.CodeOf(err)
	if s.LockHold == nil || code == fault.LockLost {
		return
	}
	isFinal := ctx.Err() != nil || code != fault.Transient || s.Common.LastAttempt
	message := s.failureMessage(ctx, err)
	observed := s.censusAfterFailure(ctx, isFinal)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	n, recordErr := s.writeFailure(ctx, isFinal, func(n *v1alpha1.ValidatorNetwork) bool {
		changed := network.FailOperation(n, s.Common.RunUID, s.Step, code.String(), message, s.Now())
		if changed {
			network.RecordFailureSubject(n, fault.SubjectOf(err))
			network.CountFailure(n, code, s.Now())
		}
		if changed && !isFinal && !s.Common.Repair { // a repair is retried by reconcile, which reports repeated failures itself
			network.ExpectRetry(n)
		}
		if changed && observed != nil {
			network.RecordSigningState(n, observed)
			network.RecordOutcome(n, s.Common.RunUID, observed.Height)
		}
		if isFinal && n.Status.LockHolder != "" {
			n.Status.LockHolder, changed = "", true
		}
		return changed
	})
	if recordErr == nil {
		recordErr = s.Store.RecordEvent(ctx, n, network.EventWarning, code.String(), s.Step, message.String())
	}
	if recordErr != nil {
		s.Log.Warn("cannot record the failure", "error", recordErr)
	}
	if isFinal {
		if releaseErr := s.LockHold.Release(ctx); releaseErr != nil {
			s.Log.Warn("cannot release the lock", "error", releaseErr)
		}
	}
}

// writeFailure updates the status with a failure. It retries a final failure after a brief disruption of the API server.
// Without that record, reconcile would conclude that the run was killed, and resume the operation: a roll would give
// its broken settings to the next validator. After a transient failure, the operation is meant to resume.
func (s *Session) writeFailure(ctx context.Context, isFinal bool, mutate func(*v1alpha1.ValidatorNetwork) bool) (n *v1alpha1.ValidatorNetwork, err error) {
	write := func() error {
		n, err = s.Store.UpdateStatus(ctx, s.LockHold.Token(), mutate)
		return err
	}
	if isFinal {
		err = kube.RetryIdempotentWrite(ctx, write)
	} else {
		err = write()
	}
	return n, err
}
