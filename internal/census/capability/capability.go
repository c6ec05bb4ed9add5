// Package capability predicts whether three operations will work on a chain node's workload: roll (a rolling
// restart), upgrade, and resync (the replacement of the chain data). A node is identified by its ordinal, its number
// in the network.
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

// Support states whether an operation will work.
type Answer string

// The values of Support.
const (
	Yes     Answer = "yes" // possibly only with the flag or the setting in Prediction.Advice
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// Prediction states whether one operation will work on one node. Reason is empty if the operation works without any
// change.
type Verdict struct {
	Answer Answer
	Reason string
	Fix    remedy.Advice
}

// PredictRoll predicts whether a node can be restarted with its current pod template.
func Roll(ctx context.Context, checker restartcheck.Checker, ordinal int) Verdict {
	if err := checker.Units.Order.RefuseRestart(ordinal); err != nil {
		return verdictOf(No, err)
	}
	unit := checker.Units.Each[ordinal]
	return restart(ctx, checker, restartcheck.Restart{Ordinal: ordinal, Revision: unit.Template, Fallback: unit.Revision})
}

// PredictUpgrade predicts whether a node can be given a new image.
func Upgrade(ctx context.Context, checker restartcheck.Checker, ordinal int) Verdict {
	const editsTemplate = true
	return edit(ctx, checker, ordinal, "upgrade", editsTemplate)
}

// PredictResync predicts whether the chain data of a node can be replaced. needsJob is true if a Job must restore the
// data from an archive.
func Resync(ctx context.Context, checker restartcheck.Checker, ordinal int) (_ Verdict, needsJob bool) {
	const editsTemplate = false
	if prediction := edit(ctx, checker, ordinal, "resync", editsTemplate); prediction.Answer != Yes {
		return prediction, false
	}
	switch plan, err := restorejob.Check(ctx, checker.Clients, checker.Units, ordinal); {
	case errors.Is(err, restorejob.ErrNeedsFlag):
		return verdictOf(Yes, err), true
	case fault.Is(err, fault.Refused), fault.Is(err, fault.Config):
		return verdictOf(No, err), false
	case err != nil:
		return verdictOf(Unknown, err), false
	default:
		return verdictOf(Yes, plan.Risk), plan.Home != ""
	}
}

func edit(ctx context.Context, checker restartcheck.Checker, ordinal int, operation string, editsTemplate bool) Verdict {
	if err := cmp.Or(adapters.RefuseUnknownApplication(checker.Network.Spec.Chain, operation),
		checker.Units.Order.RefuseEdit(ordinal)); err != nil {
		return verdictOf(No, err)
	}
	return restart(ctx, checker, restartcheck.Restart{Ordinal: ordinal,
		Revision: checker.Units.Each[ordinal].Template, Edits: editsTemplate})
}

func restart(ctx context.Context, checker restartcheck.Checker, request restartcheck.Restart) Verdict {
	request.Skip = []restartcheck.Name{restartcheck.Scheduling}
	switch err := checker.Refuse(ctx, request); {
	case err == nil:
		return Verdict{Answer: Yes}
	case fault.Is(err, fault.Refused):
		return verdictOf(No, err)
	default:
		return verdictOf(Unknown, err)
	}
}

func verdictOf(support Answer, err error) Verdict {
	if err == nil {
		return Verdict{Answer: support}
	}
	report := fault.Describe(err)
	reason := report.Summary
	switch {
	case report.Cause == "":
	case support == No: // the summary would only repeat that the operation is unsupported
		reason = report.Cause
	default:
		reason += ": " + report.Cause
	}
	return Verdict{support, reason, report.Advice()}
}
