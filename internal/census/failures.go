package census

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// outsideBinary are the failures that no other image fixes.
var outsideBinary = map[workload.FailureKind]Cause{
	workload.FailureProbe: CauseProbeFailed, workload.FailureMemory: CauseOOMKilled, workload.FailureDisk: CauseDiskFull,
}

// addFailures makes an unspecific diagnosis specific, with the failures of the strongest suspects.
func (t *Taker) addFailures(ctx context.Context, d *Diagnosis, reports []nodeReport) {
	if !slices.Contains([]Cause{CauseBinaryFails, CauseTooLittlePower, CauseStuckRound, CauseUnknown}, d.Cause) {
		return
	}
	suspects := slices.DeleteFunc(slices.Clone(reports), func(r nodeReport) bool {
		return r.pod == nil || r.power == 0 || workload.NodeLost(r.pod) || d.Cause != CauseUnknown && !slices.Contains(d.blamed.names, r.name)
	})
	slices.SortStableFunc(suspects, func(a, b nodeReport) int { return cmp.Compare(b.power, a.power) })
	suspects = suspects[:min(len(suspects), workload.MaxExplained)]
	d.refine(suspects, concurrent.Map(suspects, workload.MaxExplained, func(r nodeReport) workload.Failure {
		switch trouble := workload.Diagnose(r.pod); {
		case r.node != nil || r.starting || workload.Ready(r.pod):
			return workload.RunningFailure(ctx, t.Clients, r.pod)
		case trouble.Text != "" && trouble.Crashing == "": // Kubernetes has a reason that is newer than any exit
			return workload.Failure{}
		}
		return workload.ExitFailure(ctx, t.Clients, r.pod)
	}))
}

// refine quotes the failure with the most voting power. That failure becomes the cause if it is outside the
// binary, and if it prevents a quorum or affects all suspects.
func (d *Diagnosis) refine(suspects []nodeReport, failures []workload.Failure) {
	var worst workload.FailureKind
	findings := map[workload.FailureKind]finding{}
	for i, failure := range failures {
		if f := findings[failure.Kind]; failure.Kind != "" {
			findings[failure.Kind] = finding{append(f.names, suspects[i].name), f.power + suspects[i].power, cmp.Or(f.detail, failure.String())}
		}
		if findings[failure.Kind].power > findings[worst].power {
			worst = failure.Kind
		}
	}
	f, cause := findings[worst], outsideBinary[worst]
	all := finding{d.blamed.names, d.blamed.power, f.detail}
	switch alike := len(f.names) == len(suspects); {
	case worst == "":
	case cause != "" && alike && d.Cause == CauseBinaryFails:
		d.explain(cause, all)
	case cause != "" && (alike && d.Cause == CauseUnknown || !(quorum.Power{Total: d.Total, Live: d.Total - f.power}).OK()):
		d.explain(cause, f)
	case d.Cause == CauseUnknown:
		d.Message += "; " + f.detail
	default:
		remedy := d.Remedy // it may have more advice than explain gives
		d.explain(d.Cause, all)
		d.Remedy = remedy
	}
}
