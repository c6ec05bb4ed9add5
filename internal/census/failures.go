package census

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// outsideBinary maps the container failures that a different image would not fix to their causes.
var outsideBinary = map[workload.FailureKind]Cause{
	workload.FailureProbe: CauseProbeFailed, workload.FailureMemory: CauseOOMKilled, workload.FailureDisk: CauseDiskFull,
}

// addFailures refines a generic diagnosis with the container failures of the suspected validators that have the
// most voting power.
func (t *Taker) addFailures(ctx context.Context, d *Diagnosis, reports []nodeReport) {
	if !slices.Contains([]Cause{CauseBinaryFails, CauseTooLittlePower, CauseStuckRound, CauseUnknown}, d.Cause) {
		return
	}
	suspects := slices.DeleteFunc(slices.Clone(reports), func(r nodeReport) bool {
		notBlamed := d.Cause != CauseUnknown && !slices.Contains(d.blamed.names, r.name)
		return r.pod == nil || r.power == 0 ||
			workload.NodeLost(r.pod) || notBlamed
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

// refine adds the container failure that affects the most voting power to the message. That failure becomes the
// cause if it is in outsideBinary, and either prevents a quorum or affects all suspects.
func (d *Diagnosis) refine(suspects []nodeReport, failures []workload.Failure) {
	var worst workload.FailureKind
	findings := map[workload.FailureKind]affectedNodes{}
	for i, failure := range failures {
		if f := findings[failure.Kind]; failure.Kind != "" {
			findings[failure.Kind] = affectedNodes{append(f.names, suspects[i].name), f.power + suspects[i].power, cmp.Or(f.detail, failure.String())}
		}
		if findings[failure.Kind].power > findings[worst].power {
			worst = failure.Kind
		}
	}
	f, cause := findings[worst], outsideBinary[worst]
	all := affectedNodes{d.blamed.names, d.blamed.power, f.detail}
	switch alike := len(f.names) == len(suspects); {
	case worst == "":
	case cause != "" && alike && d.Cause == CauseBinaryFails:
		d.explain(cause, all)
	case cause != "" &&
		(alike && d.Cause == CauseUnknown || !(quorum.Power{Total: d.Total, Live: d.Total - f.power}).OK()):
		d.explain(cause, f)
	case d.Cause == CauseUnknown:
		d.Message += "; " + f.detail
	default:
		remedy := d.Remedy // it may have more advice than explain gives
		d.explain(d.Cause, all)
		d.Remedy = remedy
	}
}
