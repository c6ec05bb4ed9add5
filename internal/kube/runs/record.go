package runs

import (
	"cmp"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Recorded corrects an outcome with the network's status, which is authoritative. Argo may count a
// pod that was lost with its node as succeeded, and a run that has done all its work as failed.
// A dry run is not recorded.
func (o Outcome) Recorded(n *v1alpha1.ValidatorNetwork) Outcome {
	op := recordOf(n, o.UID)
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
		o.Report.Summary = op.Message
	}
	return o
}

func recordOf(n *v1alpha1.ValidatorNetwork, uid string) *v1alpha1.Operation {
	if last := n.Status.LastOperation; last != nil && last.Run.UID == uid {
		return last
	}
	for i := range n.Status.History {
		if n.Status.History[i].Run.UID == uid {
			return &n.Status.History[i]
		}
	}
	return nil
}
