package runs

import (
	"cmp"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Recorded corrects an outcome with the ValidatorNetwork's status, which is authoritative. Argo may report
// success for a pod that was lost with its Kubernetes node, and failure for a run that has done all its work.
// operation is the operation that the run was submitted for. The status does not record dry runs.
func (o Outcome) Recorded(n *v1alpha1.ValidatorNetwork, operation string) Outcome {
	op := recordOf(n, o.UID, operation)
	switch {
	case op == nil && o.Succeeded:
		o.Succeeded, o.Failure = false, described("the pod is reported as succeeded, but the ValidatorNetwork's status has no such run")
	case op == nil:
	case op.Phase == v1alpha1.OperationSucceeded:
		o.Succeeded = true
	case o.Succeeded:
		o.Succeeded, o.Failure = false, described(fmt.Sprintf(
			"the pod is reported as succeeded, but the ValidatorNetwork's status shows that the run ended in step %s: %s", op.Step, cmp.Or(op.Message, "no message")))
	case o.Report.Summary == "":
		o.Report.Summary, o.Report.Commands = op.Message, network.Advice(n, op.Message).Commands()
	}
	return o
}

// Succeeded returns the record of a run's operation if that has succeeded, and nil otherwise.
func Succeeded(n *v1alpha1.ValidatorNetwork, uid, operation string) *v1alpha1.Operation {
	if op := recordOf(n, uid, operation); op != nil && op.Phase == v1alpha1.OperationSucceeded {
		return op
	}
	return nil
}

// recordOf returns the newest record of a run's operation. The UID alone is not enough: an upgrade
// at a halt height first records a roll.
func recordOf(n *v1alpha1.ValidatorNetwork, uid, operation string) *v1alpha1.Operation {
	for _, op := range network.Operations(n) {
		if op.Run.UID == uid && op.Type == operation {
			return &op
		}
	}
	return nil
}
