// Package capability predicts whether the operations roll (restart), upgrade and resync (replace the chain data)
// will work on a node's workload.
//
// It calls the same checks as the operations do. It ignores temporary states, such as a cordon or a validator that
// is down.
package capability

import (
	"cmp"
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Answer states whether an operation will work.
type Answer string

// The answers.
const (
	Yes     Answer = "yes" // possibly with the flag or the setting in Verdict.Fix
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// Verdict is the answer for one operation on one node. Reason is empty if the operation works as it is.
type Verdict struct {
	Answer Answer
	Reason string
	Fix    remedy.Advice
}

// Roll returns whether a node can be restarted with its pod template.
func Roll(ctx context.Context, c restartcheck.Checker, ordinal int) Verdict {
	if err := c.Units.Order.RefuseRestart(ordinal); err != nil {
		return verdictOf(No, err)
	}
	unit := c.Units.Each[ordinal]
	return restart(ctx, c, restartcheck.Restart{Ordinal: ordinal, Revision: unit.Template, Fallback: unit.Revision})
}

// Upgrade returns whether a node can be given a new image.
func Upgrade(ctx context.Context, c restartcheck.Checker, ordinal int) Verdict {
	return edit(ctx, c, ordinal, "upgrade", true)
}

// Resync returns whether the data of a node can be replaced. byJob is true if that takes a Job and an archive.
func Resync(ctx context.Context, c restartcheck.Checker, ordinal int) (_ Verdict, byJob bool) {
	if v := edit(ctx, c, ordinal, "resync", false); v.Answer != Yes {
		return v, false
	}
	switch p, err := restorejob.Check(ctx, c.Clients, c.Units, ordinal); {
	case errors.Is(err, restorejob.ErrNeedsFlag):
		return verdictOf(Yes, err), true
	case fault.Is(err, fault.Refused), fault.Is(err, fault.Config):
		return verdictOf(No, err), false
	case err != nil:
		return verdictOf(Unknown, err), false
	default:
		return verdictOf(Yes, p.Risk), p.Home != ""
	}
}

func edit(ctx context.Context, c restartcheck.Checker, ordinal int, operation string, ofTemplate bool) Verdict {
	if err := cmp.Or(adapters.RefuseUnknownApplication(c.Network.Spec.Chain, operation), c.Units.Order.RefuseEdit(ordinal)); err != nil {
		return verdictOf(No, err)
	}
	return restart(ctx, c, restartcheck.Restart{Ordinal: ordinal, Revision: c.Units.Each[ordinal].Template, Edits: ofTemplate})
}

func restart(ctx context.Context, c restartcheck.Checker, r restartcheck.Restart) Verdict {
	r.Skip = []restartcheck.Name{restartcheck.Scheduling}
	switch err := c.Refuse(ctx, r); {
	case err == nil:
		return Verdict{Answer: Yes}
	case fault.Is(err, fault.Refused):
		return verdictOf(No, err)
	default:
		return verdictOf(Unknown, err)
	}
}

func verdictOf(answer Answer, err error) Verdict {
	if err == nil {
		return Verdict{Answer: answer}
	}
	r := fault.Describe(err)
	reason := r.Summary
	switch {
	case r.Cause == "":
	case answer == No: // the summary only repeats the answer
		reason = r.Cause
	default:
		reason += ": " + r.Cause
	}
	return Verdict{answer, reason, r.Advice()}
}
