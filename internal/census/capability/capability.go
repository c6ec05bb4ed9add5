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
type Support string

// The values of Support.
const (
	Supported   Support = "yes"     // it works, but may need the flag or the setting that Prediction.Advice names
	Unsupported Support = "no"      // Rollcall would refuse it
	Unknown     Support = "unknown" // a check could not be completed
)

// Prediction states whether one operation will work on one node. Reason is empty if the operation works without any
// change.
type Prediction struct {
	Support Support
	Reason  string
	Advice  remedy.Advice
}

// PredictRoll predicts whether a node can be restarted with its current pod template.
func PredictRoll(ctx context.Context, checker restartcheck.Checker, ordinal int) Prediction {
	if err := checker.NodeStates.Layout.RequireRestartable(ordinal); err != nil {
		return predictionOf(Unsupported, err)
	}
	nodeState := checker.NodeStates.ByOrdinal[ordinal]
	return predictRestart(ctx, checker, restartcheck.Restart{Ordinal: ordinal, Revision: nodeState.TemplateRevision, RollbackRevision: nodeState.PodRevision})
}

// PredictUpgrade predicts whether a node can be given a new image.
func PredictUpgrade(ctx context.Context, checker restartcheck.Checker, ordinal int) Prediction {
	const editsTemplate = true
	return predictWorkloadEdit(ctx, checker, ordinal, "upgrade", editsTemplate)
}

// PredictResync predicts whether the chain data of a node can be replaced. needsJob is true if a Job must restore the
// data from an archive.
func PredictResync(ctx context.Context, checker restartcheck.Checker, ordinal int) (_ Prediction, needsJob bool) {
	const editsTemplate = false
	if prediction := predictWorkloadEdit(ctx, checker, ordinal, "resync", editsTemplate); prediction.Support != Supported {
		return prediction, false
	}
	switch plan, err := restorejob.PlanWithDefaults(ctx, checker.Clients, checker.NodeStates, ordinal); {
	case errors.Is(err, restorejob.ErrNeedsFlag):
		return predictionOf(Supported, err), true
	case fault.HasCode(err, fault.Refused), fault.HasCode(err, fault.Config):
		return predictionOf(Unsupported, err), false
	case err != nil:
		return predictionOf(Unknown, err), false
	default:
		// plan.Home, the node's home directory, is set only if a Job is needed.
		return predictionOf(Supported, plan.VolumeWarning), plan.Home != ""
	}
}

func predictWorkloadEdit(ctx context.Context, checker restartcheck.Checker, ordinal int, operation string, editsTemplate bool) Prediction {
	if err := cmp.Or(adapters.RequireKnownApplication(checker.Network.Spec.Chain, operation),
		checker.NodeStates.Layout.RequirePodTemplate(ordinal)); err != nil {
		return predictionOf(Unsupported, err)
	}
	return predictRestart(ctx, checker, restartcheck.Restart{Ordinal: ordinal,
		Revision: checker.NodeStates.ByOrdinal[ordinal].TemplateRevision, EditsWorkload: editsTemplate})
}

func predictRestart(ctx context.Context, checker restartcheck.Checker, request restartcheck.Restart) Prediction {
	// Whether the pod can be scheduled is a temporary state.
	request.SkippedChecks = []restartcheck.CheckName{restartcheck.SchedulingCheck}
	switch err := checker.RequireRestartable(ctx, request); {
	case err == nil:
		return Prediction{Support: Supported}
	case fault.HasCode(err, fault.Refused):
		return predictionOf(Unsupported, err)
	default:
		return predictionOf(Unknown, err)
	}
}

func predictionOf(support Support, err error) Prediction {
	if err == nil {
		return Prediction{Support: support}
	}
	report := fault.Describe(err)
	reason := report.Summary
	switch {
	case report.Cause == "":
	case support == Unsupported: // the summary would only repeat that the operation is unsupported
		reason = report.Cause
	default:
		reason += ": " + report.Cause
	}
	return Prediction{support, reason, report.Advice()}
}
