package cli

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

func TestAddCandidateFollowsOnlyARollOfTheWatcher(t *testing.T) {
	t.Parallel()
	for repair, follows := range map[operation.Name]bool{operation.Roll: true, operation.ScaleUp: false, "": false} {
		synctest.Test(t, func(t *testing.T) {
			polls := 0
			_, found := awaitRoll(t.Context(), func() (runs.Found, error) {
				polls++
				if polls < 3 || repair == "" {
					return runs.Found{}, errors.New("the fake has no such run")
				}
				return runs.Found{Operation: repair}, nil
			})
			require.Equal(t, follows, found, repair)
		})
	}
}
