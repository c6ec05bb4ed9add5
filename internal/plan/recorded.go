package plan

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// FromStatus returns the plan that is stored in an operation's status, or an empty plan if there is none.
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

// storedOperation returns the operation's name for a stored plan; empty if it cannot be determined. Earlier Rollcall
// releases stored plans without the name, so it is inferred from the fields that are set. No other code may infer it in
// this way.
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

// HasResynced reports whether an earlier attempt of the resync run with this UID has already replaced the node's chain
// data.
func Resynced(op *v1alpha1.Operation, runUID string) bool {
	p, _ := Recorded(op) // an unreadable plan was not written by this run
	return p.Resyncing != nil && p.Resyncing.Synced && p.Resyncing.Run == runUID
}
