package lock

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Attach finds the hold that an earlier step of the same run acquired. It only reads: the first renewal by
// Keep or Check records this step as the holder. The error is fault.LockLost with the new holder or the way
// the hold ended, or fault.Transient or fault.Config if the lock's state cannot be determined.
func (l *Lock) Attach(ctx context.Context) (*Held, error) {
	if l.holder.Run.UID == "" {
		return nil, fault.New(fault.Config, "attach to lock %s: this run has no UID", l.name)
	}
	var h *Held
	err := retry.Do(ctx, retry.WithMaxDuration(l.renewal(), l.retries()), func(ctx context.Context) error {
		views := l.readAll(ctx, l.members)
		if err := l.requireQuorum(views); err != nil {
			return onlyTransient(err)
		}
		var err error
		h, err = l.attach(views)
		return onlyTransient(err)
	})
	if err != nil {
		return nil, fmt.Errorf("attach to lock %s: %w", l.name, err)
	}
	return h, nil
}

func (l *Lock) attach(views []view) (*Held, error) {
	var claims []claim
	for _, v := range answered(views) {
		held := v.lock != nil && v.lock.Spec.Holder != nil
		ours := held && v.lock.Spec.Holder.Run.UID == l.holder.Run.UID &&
			v.lock.Spec.FoundingGeneration == 0 // otherwise the acquisition is incomplete
		claims = append(claims, claim{view: v, ours: ours})
	}
	ts := tokens(claims)
	if len(ts) == 0 {
		ts = []int64{l.lastToken(views)}
	}
	h := l.holding(ts[0])
	var answers []answer
	for _, c := range claims {
		s := answer{ours: c.ours && c.lock.Spec.Token == h.token, lock: c.lock}
		if s.ours {
			h.clusters[c.m].lock = c.lock
		}
		answers = append(answers, s)
	}
	for _, v := range views {
		if v.err != nil {
			answers = append(answers, answer{err: v.err})
		}
	}
	if err := h.majority(answers); err != nil {
		return nil, err
	}
	return h, nil
}

// lastToken returns this run's most recent token in the lock's history; 0 if there is none.
func (l *Lock) lastToken(views []view) int64 {
	for _, v := range answered(views) {
		if v.lock == nil {
			continue
		}
		for _, p := range v.lock.Status.Previous {
			if p.Run.UID == l.holder.Run.UID {
				return p.Token
			}
		}
	}
	return 0
}

// lostTo returns the error that explains how the lock was lost. now is the current object; nil if it was
// deleted.
func (h *Held) lostTo(now *v1alpha1.DeploymentLock) error {
	again := remedy.New("%s; completed work is not repeated", remedy.CommandAgain)
	what := "lock " + h.ID()
	if h.token == 0 {
		what = "lock " + h.l.name
	}
	p := h.historyEntry(now)
	switch {
	case now == nil:
		return fault.New(fault.LockLost, "%s: the DeploymentLock was deleted while this run held it, possibly with its namespace", what).Hint("%s", again)
	case now.Spec.Holder == nil && p == nil:
		return fault.New(fault.LockLost, "%s: this run does not hold the lock; it is free, last ID %s", what, ID(h.l.name, now.Spec.Token)).
			Hint("run acquire-lock first in the same run")
	case now.Spec.Holder == nil:
		return fault.New(fault.LockLost, "%s %s", what, ended(*p)).Hint("%s", again)
	case p == nil:
		return fault.New(fault.LockLost, "%s is held by %s for %s, ID %s", what, describeHolder(*now.Spec.Holder),
			cmp.Or(now.Spec.Holder.Operation, "an unknown operation"), ID(h.l.name, now.Spec.Token)).Hint("%s", again)
	default:
		return fault.New(fault.LockLost, "%s %s; it is now held by %s for %s, ID %s", what, ended(*p), describeHolder(*now.Spec.Holder),
			cmp.Or(now.Spec.Holder.Operation, "an unknown operation"), ID(h.l.name, now.Spec.Token)).Hint("%s", again)
	}
}

// ended describes how a previous hold ended.
func ended(p v1alpha1.PreviousHolder) string {
	at := ""
	if p.EndedAt != nil {
		at = " at " + p.EndedAt.UTC().Format(time.RFC3339)
	}
	switch p.Ending {
	case endReleased:
		return "was released by its own run" + at
	case endForced:
		return "was force-unlocked" + at + " by " + p.By
	default:
		return "was taken over" + at + " by " + p.By
	}
}
