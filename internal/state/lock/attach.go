package lock

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Each step of a run is a separate process, and only the first step acquires the lock. This file lets the later steps
// find that hold: the run's ownership of the lock, identified by its fencing token.

// Attach finds the hold that an earlier step of the same run acquired. It only reads: the first renewal by KeepRenewed
// or Check records this step as the holder. If the run no longer holds the lock, the error is fault.LockLost, and names
// the new holder or says how the hold ended. If the lock's state cannot be determined, the error is fault.Transient or
// fault.Config.
func (l *Lock) Attach(ctx context.Context) (*Hold, error) {
	if l.holder.Run.UID == "" {
		return nil, fault.New(fault.Config, "attach to lock %s: this run has no UID", l.name)
	}
	var hold *Hold
	err := backoff.Retry(ctx, backoff.Within(l.renewalInterval(), l.retryBackoff()), func(ctx context.Context) error {
		readings := l.readAll(ctx, l.members)
		if err := l.requireQuorum(readings); err != nil {
			return retryIfTransient(err)
		}
		var err error
		hold, err = l.findOwnHold(readings)
		return retryIfTransient(err)
	})
	if err != nil {
		return nil, fmt.Errorf("attach to lock %s: %w", l.name, err)
	}
	return hold, nil
}

// findOwnHold returns this run's hold if a majority of the clusters' readings confirm it.
func (l *Lock) findOwnHold(readings []lockReading) (*Hold, error) {
	var claims []claim
	for _, reading := range successfulReadings(readings) {
		hasHolder := reading.lock != nil && reading.lock.Spec.Holder != nil
		ours := hasHolder && reading.lock.Spec.Holder.Run.UID == l.holder.Run.UID &&
			reading.lock.Spec.FoundingGeneration == 0 // not zero while a new list of clusters is still being acquired
		claims = append(claims, claim{lockReading: reading, heldByThisRun: ours})
	}
	candidateTokens := ownTokens(claims)
	if len(candidateTokens) == 0 {
		// No cluster shows this run as the holder. Use the token of its last hold, so that the error can say how that ended.
		candidateTokens = []int64{l.lastToken(readings)}
	}
	hold := l.newHold(candidateTokens[0])
	var checks []holdCheck
	for _, c := range claims {
		check := holdCheck{heldByThisRun: c.heldByThisRun && c.lock.Spec.Token == hold.token, lock: c.lock}
		if check.heldByThisRun {
			hold.clusters[c.cluster].lock = c.lock
		}
		checks = append(checks, check)
	}
	for _, reading := range readings {
		if reading.err != nil {
			checks = append(checks, holdCheck{err: reading.err})
		}
	}
	if err := hold.requireMajority(checks); err != nil {
		return nil, err
	}
	return hold, nil
}

// lastToken returns this run's most recent token in the lock's history; 0 if there is none.
func (l *Lock) lastToken(readings []lockReading) int64 {
	for _, reading := range successfulReadings(readings) {
		if reading.lock == nil {
			continue
		}
		for _, previous := range reading.lock.Status.Previous {
			if previous.Run.UID == l.holder.Run.UID {
				return previous.Token
			}
		}
	}
	return 0
}

// lockLostError returns the error that explains how the lock was lost. current is the lock object; nil if it was
// deleted.
func (h *Hold) lockLostError(current *v1alpha1.DeploymentLock) error {
	retryAdvice := remedy.New("%s; completed work is not repeated", remedy.RunCommandAgain)
	subject := "lock " + h.ID()
	if h.token == 0 {
		subject = "lock " + h.lock.name
	}
	ownHistoryEntry := h.historyEntry(current)
	switch {
	case current == nil:
		return fault.New(fault.LockLost, "%s: the DeploymentLock was deleted while this run held it, possibly with its namespace", subject).
			WithAdvice("%s", retryAdvice)
	case current.Spec.Holder == nil && ownHistoryEntry == nil:
		return fault.New(fault.LockLost, "%s: this run does not hold the lock; it is free, last ID %s", subject, ID(h.lock.name, current.Spec.Token)).
			WithAdvice("run acquire-lock first in the same run")
	case current.Spec.Holder == nil:
		return fault.New(fault.LockLost, "%s %s", subject, describeEnding(*ownHistoryEntry)).WithAdvice("%s", retryAdvice)
	case ownHistoryEntry == nil:
		return fault.New(fault.LockLost, "%s is held by %s for %s, ID %s", subject, describeHolder(*current.Spec.Holder),
			cmp.Or(current.Spec.Holder.Operation, "an unknown operation"), ID(h.lock.name, current.Spec.Token)).WithAdvice("%s", retryAdvice)
	default:
		return fault.New(fault.LockLost, "%s %s; it is now held by %s for %s, ID %s", subject, describeEnding(*ownHistoryEntry),
			describeHolder(*current.Spec.Holder),
			cmp.Or(current.Spec.Holder.Operation, "an unknown operation"), ID(h.lock.name, current.Spec.Token)).WithAdvice("%s", retryAdvice)
	}
}

// describeEnding describes how a previous hold ended.
func describeEnding(previous v1alpha1.PreviousHolder) string {
	timeSuffix := ""
	if previous.EndedAt != nil {
		timeSuffix = " at " + previous.EndedAt.UTC().Format(time.RFC3339)
	}
	switch previous.Ending {
	case endReleased:
		return "was released by its own run" + timeSuffix
	case endForced:
		return "was force-unlocked" + timeSuffix + " by " + previous.By
	default:
		return "was taken over" + timeSuffix + " by " + previous.By
	}
}
