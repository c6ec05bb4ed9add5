package precondition

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/inspection"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that the end of a pod erases neither its node's data nor its claims.

// requireClaimsKept returns an error if Kubernetes could delete a node's claims when its workload is scaled down.
func requireClaimsKept(_ context.Context, subject Subject) error {
	if subject.Action != Stop || subject.NodeStates == nil {
		return nil
	}
	return subject.NodeStates.CheckClaimsKept(subject.Ordinal)
}

// requireNoDeletedClaim returns an error if the stop would complete the deletion of a claim. The plan of a recovery leaves that to the
// stop itself, because the other nodes must still restart.
func requireNoDeletedClaim(ctx context.Context, subject Subject) error {
	if subject.NodeStates == nil || subject.Plan != nil && subject.Purpose == Recovery {
		return nil
	}
	result, err := subject.Session.RestartChecker(subject.NodeStates).Check(ctx, diag.ClaimDeletion, restartcheck.Restart{Ordinal: subject.Ordinal})
	return cmp.Or(err, restartcheck.Refusal(result, "stopped"))
}

// requireDataOnVolume returns an error unless the pod's spec or an inspection shows that the node's data outlives the pod. A dry
// run starts no inspection, because the container would stay in the pod. subject.NodeStates is nil only when a stopped node is fenced.
func requireDataOnVolume(ctx context.Context, subject Subject) error {
	if subject.NodeStates == nil || subject.Plan == nil && !transition.TraitsOf(subject.transition()).KeepsData() {
		return nil
	}
	node := inspection.Node{Session: subject.Session, NodeStates: subject.NodeStates, Ordinal: subject.Ordinal}
	result, err := node.Check(ctx)
	if err != nil || result.Reason != restartcheck.ReasonInspectionDue || subject.Session.Common.DryRun || guardswitch.DisabledByTest("inspect-volumes") {
		return cmp.Or(err, restartcheck.Refusal(result, "stopped"))
	}
	pod := subject.NodeStates.ByOrdinal[subject.Ordinal].Pod
	if workload.IsKubernetesNodeLost(pod) {
		if subject.Plan != nil && subject.Action == Replace {
			return nil // an upgrade or a recovery must still restart the other nodes, and this check is repeated before the deletion
		}
		return notInspectedError(subject, restartcheck.CheckDeletionCanFinish(pod, subject.Session.Now()))
	}
	if err := node.Inspect(ctx); err != nil {
		return notInspectedError(subject, err)
	}
	result, err = node.Check(ctx)
	return cmp.Or(err, restartcheck.Refusal(result, "stopped"))
}

// notInspectedError turns a lasting failure of an inspection into a refusal.
func notInspectedError(subject Subject, cause error) error {
	if !fault.HasCode(cause, fault.Config) && !fault.HasCode(cause, fault.TimedOut) {
		return cause
	}
	name, report := subject.Session.Layout.Name(subject.Ordinal), fault.Describe(cause)
	return fault.New(fault.Refused, "the pod of %s is not deleted, because it is unknown whether its data is on a persistent volume", name).
		Because("%s", remedy.Join(": ", remedy.Text(report.Summary), remedy.Text(report.Cause))).
		WithAdvice("%s", remedy.Join("; or ", report.Advice(), remedy.New("verify that its data and priv_validator_state.json are on the claim, and run: %s",
			restartcheck.AcceptDataLossCommand(subject.Session.Network, name))))
}
