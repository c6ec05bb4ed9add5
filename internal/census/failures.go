package census

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file makes the diagnosis of a chain halt more specific, by checking why the validators' containers have
// failed. A nodeReport holds the pod, the RPC status and the voting power of one chain node.

// environmentCauses lists the container failures that come from the pod's environment, so that a different image would
// not fix them. Each value is the Cause to report for the halt.
var environmentCauses = map[workload.FailureKind]diag.Reason{
	workload.FailureProbe: CauseProbeFailed, workload.FailureMemory: CauseOOMKilled, workload.FailureDisk: CauseDiskFull,
}

// addContainerFailures refines a generic diagnosis with the container failures of the suspected validators. It
// examines only the suspects with the most voting power.
func (col *Collector) addContainerFailures(ctx context.Context, diagnosis *Diagnosis, reports []nodeReport) {
	if !slices.Contains([]diag.Reason{CauseBinaryFails, CauseTooLittlePower, CauseStuckRound, CauseUnknown}, diagnosis.Reason) {
		return
	}
	suspects := slices.DeleteFunc(slices.Clone(reports), func(report nodeReport) bool {
		notBlamed := diagnosis.Reason != CauseUnknown && !slices.Contains(diagnosis.affected.names, report.name)
		return report.pod == nil || report.power == 0 ||
			workload.IsKubernetesNodeLost(report.pod) || notBlamed
	})
	slices.SortStableFunc(suspects, func(a, b nodeReport) int { return cmp.Compare(b.power, a.power) })
	suspects = suspects[:min(len(suspects), workload.MaxExplainedPods)]
	diagnosis.applyContainerFailures(suspects, concurrent.Map(suspects, workload.MaxExplainedPods, func(report nodeReport) workload.Failure {
		switch trouble := workload.Diagnose(report.pod); {
		case report.node != nil || report.starting || workload.IsReady(report.pod):
			return workload.RunningFailure(ctx, col.Clients, report.pod)
		case trouble.Text != "" && trouble.CrashingContainer == "":
			// The container cannot start now, for example because of a failed image pull. Its last exit does not explain that.
			return workload.Failure{}
		}
		return workload.ExitFailure(ctx, col.Clients, report.pod)
	}))
}

// applyContainerFailures finds the kind of container failure that affects the most voting power, and adds it to the
// message. failures[i] is the failure of suspects[i].
//
// If that kind is in environmentCauses, it also replaces the cause in these cases:
//   - The validators with that failure have so much power that the others lack a quorum.
//   - All suspects have that failure, and the cause so far is CauseBinaryFails or CauseUnknown.
func (d *Diagnosis) applyContainerFailures(suspects []nodeReport, failures []workload.Failure) {
	var worst workload.FailureKind
	affectedByKind := map[workload.FailureKind]affectedNodes{}
	for i, failure := range failures {
		if affected := affectedByKind[failure.Kind]; failure.Kind != "" {
			affectedByKind[failure.Kind] = affectedNodes{append(affected.names, suspects[i].name),
				affected.power + suspects[i].power, cmp.Or(affected.detail, failure.String()), cmp.Or(affected.pod, suspects[i].pod)}
		}
		if affectedByKind[failure.Kind].power > affectedByKind[worst].power {
			worst = failure.Kind
		}
	}
	affected, cause := affectedByKind[worst], environmentCauses[worst]
	originalNodesWithDetail := affectedNodes{d.affected.names, d.affected.power, affected.detail, d.affected.pod}
	switch affectsAllSuspects := len(affected.names) == len(suspects); {
	case worst == "":
	case cause != "" && affectsAllSuspects && d.Reason == CauseBinaryFails:
		d.setCause(cause, originalNodesWithDetail)
	case cause != "" &&
		(affectsAllSuspects && d.Reason == CauseUnknown || !(quorum.Power{Total: d.Total, Live: d.Total - affected.power}).HasQuorum()):
		d.setCause(cause, affected)
	case d.Reason == CauseUnknown:
		d.Message += "; " + affected.detail
	default:
		advice := d.Advice // keep it, because setCause would replace it with the standard advice
		d.setCause(d.Reason, originalNodesWithDetail)
		d.Advice = advice
	}
}
