package plan

import (
	"encoding/json"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Request is what a run was told to restart, or to upgrade to.
type Request struct {
	Names      []string `json:"names,omitempty"`
	Image      string   `json:"image,omitempty"`
	Height     int      `json:"height,omitempty"`
	HaltHeight int      `json:"haltHeight,omitempty"`
	NoRollback bool     `json:"noRollback,omitempty"`
	// Entered is true when the release that recorded the request keeps upgrades in spec.upgrades.
	Entered bool `json:"entered,omitempty"`
}

// Record is the plan of a roll or an upgrade before it is made, for whoever finishes it if its
// run dies. Other operations need none, and a list too long for the record isn't kept.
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

// Subject returns the validator of a rotation, a handover or a resync. The plan's name counts, because an
// edit of spec.workload.names changes ordinals.
func (p *Plan) Subject(order roster.Order) int {
	if o, ok := order.Ordinal(p.Changes[0].Pod); ok {
		return o
	}
	return p.Changes[0].Ordinal
}
