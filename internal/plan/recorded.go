package plan

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// FromStatus returns the plan that is stored in an operation's status, or an empty plan if there is none.
func FromStatus(op *v1alpha1.Operation) (p Plan, err error) {
	if op == nil || op.Plan == "" {
		return p, nil
	}
	if err := json.Unmarshal([]byte(op.Plan), &p); err != nil {
		return Plan{}, fmt.Errorf("read the recorded plan: %w", err)
	}
	p.Operation = cmp.Or(storedOperation(p), op.Type)
	return p, nil
}

// HasResynced reports whether the run with this UID has already replaced a node's chain data. A run keeps its UID when
// it is retried, and must not replace the data twice.
func HasResynced(op *v1alpha1.Operation, runUID string) bool {
	p, _ := FromStatus(op) // an unreadable plan was not written by this run
	return p.Resync != nil && p.Resync.Synced && p.Resync.RunUID == runUID
}
