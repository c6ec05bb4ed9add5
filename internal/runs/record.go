package runs

import (
	"cmp"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// CorrectedByStatus corrects the outcome of a run (the Argo Workflow or Job of an operation) with the
// ValidatorNetwork's status, which is authoritative. Argo can report success for a pod that was lost with its
// Kubernetes node, and failure for a run that has done all its work.
//
// name is the operation that the run was submitted for. Do not call CorrectedByStatus for a dry run, which the status does not record.
func (o Outcome) CorrectedByStatus(n *v1alpha1.ValidatorNetwork, name operation.Name) Outcome {
	recorded := network.FindOperation(n, o.UID, name)
	switch {
	case recorded == nil && o.Succeeded:
		o.Succeeded, o.Failure = false, failureWithoutCode("the pod is reported as succeeded, but the ValidatorNetwork's status has no such run")
	case recorded == nil: // the run failed before it recorded anything, so the reported failure stands
	case recorded.Phase == v1alpha1.OperationSucceeded:
		o.Succeeded = true
	case o.Succeeded:
		o.Succeeded, o.Failure = false, failureWithoutCode(fmt.Sprintf(
			"the pod is reported as succeeded, but the ValidatorNetwork's status shows that the run ended in step %s: %s",
			recorded.Step, cmp.Or(recorded.Message, "no message")))
	case o.Report.Summary == "":
		o.Report.Summary, o.Report.Commands = recorded.Message, network.AdviceFromMessage(n, recorded.Message).Commands()
	}
	return o
}

// FindSucceededOperation returns the status entry of a run's operation if the operation has succeeded, and nil otherwise.
func FindSucceededOperation(n *v1alpha1.ValidatorNetwork, uid string, name operation.Name) *v1alpha1.Operation {
	if op := network.FindOperation(n, uid, name); op != nil && op.Phase == v1alpha1.OperationSucceeded {
		return op
	}
	return nil
}
