package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAResyncNeedsAValidatorOfTheRosterAndConsent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		validator string
		confirmed bool
		refusal   string
	}{
		"no consent":          {"validator-0", false, "confirm with --yes"},
		"no pod":              {"validator-7", true, "is not a validator of this network yet"},
		"a pod outside of it": {"validator-4", true, "is not a validator of this network yet"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Status.Roster = f.Network.Status.Roster[:4]
			s := f.Session(t, c.validator)
			s.Common.Operation = operation.Resync
			_, err := Plan(t.Context(), s, planning.Options{Timeouts: steptest.DefaultTimeouts}, Source{}, c.confirmed)
			require.ErrorContains(t, err, c.refusal)
		})
	}
}
