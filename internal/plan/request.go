package plan

import (
	"encoding/json"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Request has the parameters of a roll (a rolling restart) or an upgrade.
type Request struct {
	Names        []string `json:"names,omitempty"`
	Image        string   `json:"image,omitempty"`
	Height       int      `json:"height,omitempty"`
	HaltHeight   int      `json:"haltHeight,omitempty"`
	NoRollback   bool     `json:"noRollback,omitempty"`
	OnlyOutdated bool     `json:"outdated,omitempty"`
	// UsesSpecUpgrades is true if the upgrade is in spec.upgrades; see Plan.UndeclaredImage.
	UsesSpecUpgrades bool `json:"entered,omitempty"`
}

// Encode encodes the request as a preliminary plan for the network's status, so that another run can finish the
// operation if this run dies before planning. It returns "" for an operation that is never resumed, and if the result
// exceeds MaxRecordedBytes.
func (r Request) Encode(operationName string) string {
	if !operation.Get(operationName).IsResumable {
		return ""
	}
	r.UsesSpecUpgrades = operation.Get(operationName).WaitsForHeight
	encoded, err := json.Marshal(Plan{Operation: operationName, Request: &r})
	if err != nil || len(encoded) > MaxRecordedBytes {
		return ""
	}
	return string(encoded)
}

// MaxRecordedBytes is the CRD's limit for a recorded plan, in bytes.
const MaxRecordedBytes = 8192

// SubjectOrdinal returns the ordinal of the single validator that a key rotation, handover or resync changes. It
// resolves the recorded name first, because an edit of spec.workload.names changes ordinals.
func (p *Plan) SubjectOrdinal(layout roster.Layout) int {
	if ordinal, ok := layout.Ordinal(p.Changes[0].Pod); ok {
		return ordinal
	}
	return p.Changes[0].Ordinal
}
