package plan

import (
	"encoding/json"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Request has the parameters of a roll (a rolling restart) or an upgrade.
type Request struct {
	Names      []string `json:"names,omitempty"`
	Image      string   `json:"image,omitempty"`
	Height     int      `json:"height,omitempty"`
	HaltHeight int      `json:"haltHeight,omitempty"`
	NoRollback bool     `json:"noRollback,omitempty"`
	// Entered is true if the Rollcall version that recorded the request stores upgrades in spec.upgrades.
	Entered bool `json:"entered,omitempty"`
}

// Record encodes the request as a preliminary plan, so that another run can finish the operation if this run dies
// before planning. It is empty for operations that are not resumed, and if the result exceeds MaxRecord.
func (r Request) Record(name string) string {
	if !operation.Of(name).Resumes {
		return ""
	}
	r.Entered = operation.Of(name).WaitsForHeight
	b, err := json.Marshal(Plan{Operation: name, Asked: &r})
	if err != nil || len(b) > MaxRecord {
		return ""
	}
	return string(b)
}

// MaxRecord is the CRD's limit for a recorded plan, in bytes.
const MaxRecord = 8192

// Subject returns the ordinal of the single validator that a key rotation, handover or resync changes. It resolves
// the recorded name first, because an edit of spec.workload.names changes ordinals.
func (p *Plan) Subject(order roster.Order) int {
	if o, ok := order.Ordinal(p.Changes[0].Pod); ok {
		return o
	}
	return p.Changes[0].Ordinal
}
