//go:build sim

package sim

import (
	"testing"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

func TestRefusalsFollowTheSafetySettings(t *testing.T) {
	const ok, refused = fault.OK, fault.Refused
	longProof := history.Setup{World: history.World{SignedBlocks: 100}}
	for name, c := range map[string]expectedTrace{
		"signedBlocks above its limit costs no further blocks": {
			history: scenario(longProof, on(history.Rotate, 1), on(history.Handover, 2)), codes: []fault.Code{ok, ok}, shows: "Ready=true",
		},
		"more than a third leaves once the advised power has joined": {
			history: scenario(history.Setup{World: history.World{Stakes: history.Stakes{300, 100, 100, 100, 100}}}, on(history.Remove, 0), scaleTo(7), on(history.Remove, 0)),
			codes:   []fault.Code{refused, ok, ok}, shows: "more than a third.*raise the total power to 900", lacks: "faultBudget",
		},
		"a fault budget of 0 cannot be lowered": {
			history: scenario(history.Setup{NoBudget: true}, action{Kind: history.Isolate, N: 25}, scaleTo(3).after(10*time.Second)),
			codes:   []fault.Code{refused}, shows: "without it the live power would not exceed", lacks: "faultBudget",
		},
	} {
		t.Run(name, c.check)
	}
}
