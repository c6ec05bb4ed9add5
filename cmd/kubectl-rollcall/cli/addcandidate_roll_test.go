package cli

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/runs"
)

func TestAddCandidateFollowsOnlyARollAfterItsEdits(t *testing.T) {
	t.Parallel()
	const token = 2
	for name, c := range map[string]struct {
		workflow  string
		operation operation.Name
		token     int64
		follows   bool
	}{
		"the next run":             {"repair-demo-3", operation.Roll, 3, true},
		"after a test of the lock": {"repair-demo-4", operation.Roll, 4, true},
		"an earlier roll":          {"repair-demo-1", operation.Roll, 1, false},
		"another repair":           {"repair-demo-3", operation.ScaleUp, 3, false},
	} {
		found := findWatcherRollWorkflow("demo", token, func(workflow string) (runs.FoundRun, error) {
			if workflow != c.workflow {
				return runs.FoundRun{}, errors.New("the fake has no such run")
			}
			return runs.FoundRun{Operation: c.operation}, nil
		})
		require.Equal(t, c.follows, found != nil, name)

		n := &v1alpha1.ValidatorNetwork{}
		n.Status.LastOperation = &v1alpha1.Operation{Type: string(c.operation), Token: c.token}
		require.Equal(t, c.follows, findRecordedRollAfter(n, token) != nil, name)
	}
}
