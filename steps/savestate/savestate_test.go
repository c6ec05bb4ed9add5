package savestate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestOnlyARepairMayLeaveASurplus(t *testing.T) {
	t.Parallel()
	bonded := chain.StakingRecord{Status: chain.Bonded}
	c := &census.Census{Validators: []census.Validator{{Ordinal: 0, StakingRecord: bonded}, {Ordinal: 1, StakingRecord: bonded}}}
	s := &step.Session{DesiredValidators: roster.Ordinals{0}, Common: step.Common{Operation: operation.ScaleUp, Reason: "drift: NotStaked"}}
	require.Equal(t, fault.Refused, fault.CodeOf(checkNoSurplus(s, c)), "the reason is only a text")

	s.Common.Repair, s.Common.Reason = true, ""
	require.NoError(t, checkNoSurplus(s, c))
}
