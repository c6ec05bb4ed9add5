// Package capability predicts whether three operations will work on a chain node's workload: roll (a rolling
// restart), upgrade, and resync (the replacement of the chain data). A node is identified by its ordinal, its number
// in the network.
//
// The severity of a prediction is Failed if Rollcall would refuse the operation, and Warning if the operation needs the flag or the
// setting that the advice names.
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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
)

// PredictRoll predicts whether a node can be restarted with its current pod template.
func PredictRoll(ctx context.Context, checker restartcheck.Checker, ordinal int) diag.Finding {
	if err := checker.NodeStates.Layout.RequireRestartable(ordinal); err != nil {
		return predictionOf(diag.Failed, err)
	}
	nodeState := checker.NodeStates.ByOrdinal[ordinal]
	return predictRestart(ctx, checker, restartcheck.Restart{Ordinal: ordinal, Revision: nodeState.TemplateRevision, RollbackRevision: nodeState.PodRevision})
}

// PredictUpgrade predicts whether a node can be given a new image.
func PredictUpgrade(ctx context.Context, checker restartcheck.Checker, ordinal int) diag.Finding {
	const editsTemplate = true
	return predictWorkloadEdit(ctx, checker, ordinal, "upgrade", editsTemplate)
}

// PredictResync predicts whether the chain data of a node can be replaced. needsJob is true if a Job must restore the
// data from an archive.
func PredictResync(ctx context.Context, checker restartcheck.Checker, ordinal int) (_ diag.Finding, needsJob bool) {
	const editsTemplate = false
	if prediction := predictWorkloadEdit(ctx, checker, ordinal, "resync", editsTemplate); prediction.Severity != diag.OK {
		return prediction, false
	}
	switch plan, err := restorejob.PlanWithDefaults(ctx, checker.Clients, checker.NodeStates, ordinal); {
	case errors.Is(err, restorejob.ErrNeedsFlag):
		return predictionOf(diag.Warning, err), true
	case fault.HasCode(err, fault.Refused), fault.HasCode(err, fault.Config):
		return predictionOf(diag.Failed, err), false
	case err != nil:
		return predictionOf(diag.Unknown, err), false
	default:
		// plan.Home, the node's home directory, is set only if a Job is needed.
		return predictionOf(diag.Warning, plan.VolumeWarning), plan.Home != ""
	}
}

func predictWorkloadEdit(ctx context.Context, checker restartcheck.Checker, ordinal int, operation string, editsTemplate bool) diag.Finding {
	if err := cmp.Or(adapters.RequireKnownApplication(checker.Network.Spec.Chain, operation),
		checker.NodeStates.Layout.RequirePodTemplate(ordinal)); err != nil {
		return predictionOf(diag.Failed, err)
	}
	return predictRestart(ctx, checker, restartcheck.Restart{Ordinal: ordinal,
		Revision: checker.NodeStates.ByOrdinal[ordinal].TemplateRevision, EditsWorkload: editsTemplate})
}

func predictRestart(ctx context.Context, checker restartcheck.Checker, request restartcheck.Restart) diag.Finding {
	// Whether the pod can be scheduled is a temporary state.
	request.SkippedChecks = []diag.Check{diag.Scheduling}
	switch err := checker.RequireRestartable(ctx, request); {
	case err == nil:
		return diag.Finding{}
	case fault.HasCode(err, fault.Refused):
		return predictionOf(diag.Failed, err)
	default:
		return predictionOf(diag.Unknown, err)
	}
}

func predictionOf(severity diag.Severity, err error) diag.Finding {
	if err == nil {
		return diag.Finding{}
	}
	report := fault.Describe(err)
	reason := report.Summary
	switch {
	case report.Cause == "":
	case severity == diag.Failed: // the summary would only repeat that the operation is unsupported
		reason = report.Cause
	default:
		reason += ": " + report.Cause
	}
	return diag.Finding{Severity: severity, Message: reason, Advice: report.Advice()}
}
