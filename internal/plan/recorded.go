package plan

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// Recorded returns the plan that is stored in an operation's status, or an empty plan if there is none.
func Recorded(op *v1alpha1.Operation) (p Plan, err error) {
	if op == nil || op.Plan == "" {
		return p, nil
	}
	if err := json.Unmarshal([]byte(op.Plan), &p); err != nil {
		return Plan{}, fmt.Errorf("read the recorded plan: %w", err)
	}
	p.Operation = cmp.Or(storedOperation(p), op.Type)
	return p, nil
}

// storedOperation returns the operation of a stored plan; empty if the plan does not show it. A plan
// that an earlier release has stored may lack the name. No other code infers the operation from the
// fields that are set.
func storedOperation(p Plan) string {
	switch {
	case p.Operation != "":
		return p.Operation
	case p.Rolling != nil && p.Rolling.Upgrade != nil:
		return operation.Upgrade
	case p.Key != "":
		return operation.Rotate
	case p.Rolling != nil:
		return operation.Roll
	case p.Moving != nil:
		return operation.Handover
	case p.Resyncing != nil:
		return operation.Resync
	case p.Recovering != nil:
		return operation.Recover
	}
	return ""
}

// Resynced reports whether an earlier attempt of a run has already replaced the chain data.
func Resynced(op *v1alpha1.Operation, runUID string) bool {
	p, _ := Recorded(op) // an unreadable plan is not this run's
	return p.Resyncing != nil && p.Resyncing.Synced && p.Resyncing.Run == runUID
}
