package runs

import (
	"cmp"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// Recorded is the outcome by the network's own record, which knows better than Argo: a
// pod that was lost with its node may count as succeeded there, and a run that has done
// all of its work as failed. A dry run isn't recorded.
func (o Outcome) Recorded(n *v1alpha1.ValidatorNetwork) Outcome {
	op := operation(n, o.UID)
	switch {
	case op == nil && o.Succeeded:
		o.Succeeded, o.Message = false, "Argo says that it succeeded, but the network's record doesn't know it"
	case op == nil:
	case op.Phase == v1alpha1.OperationSucceeded:
		o.Succeeded = true
	case o.Succeeded:
		o.Succeeded, o.Message = false, fmt.Sprintf("Argo says that it succeeded, but by the network's record it ended in step %s: %s", op.Step, cmp.Or(op.Message, "without a word"))
	case o.Message == "":
		o.Message = op.Message
	}
	return o
}

func operation(n *v1alpha1.ValidatorNetwork, uid string) *v1alpha1.Operation {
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
