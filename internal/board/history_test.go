package board

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestHistoryDoesNotRepeatTheTitle(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		operation  string
		validators int32
		message    string
		want       string
	}{
		"a count stored by 1922415":      {"remove", 4, "remove to 4 validators done at height 46", "Done at height 46"},
		"a count of 1 stored by 1922415": {"scale-down", 1, "scale-down to 1 validators done at height 46", "Done at height 46"},
		"a restart stored by 1922415":    {"roll", 4, "roll done at height 46", "Done at height 46"},
		"other wording":                  {"scale-up", 1, "scale-up to 1 validator completed at height 46", "Completed at height 46"},
		"no title":                       {"restore-state", 4, "network demo restored", "network demo restored"},
	} {
		require.Equal(t, c.want, withoutTitle(&v1alpha1.Operation{Type: c.operation, Validators: c.validators, Message: c.message}), name)
	}
}
