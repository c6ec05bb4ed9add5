package step_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestHintsNameTheCallersFlagOrParameter(t *testing.T) {
	t.Parallel()
	for asker, want := range map[string]string{
		"Workflow":  "several; set -p network=NAME",
		step.Plugin: "several; set --network NAME",
		"Job":       "several; set ROLLCALL_NETWORK",
		"":          "several; set ROLLCALL_NETWORK",
	} {
		err := fault.New(fault.Config, "several").Hint("set ROLLCALL_NETWORK")
		require.EqualError(t, step.AdaptHints(asker, err), want, asker)
	}
	both := errors.Join(errors.New("a"), fault.New(fault.Config, "b ROLLCALL_NETWORK").Hint("check ROLLCALL_NETWORK and ROLLCALL_NAMESPACE"))
	require.EqualError(t, step.AdaptHints(step.Plugin, both), "a\nb ROLLCALL_NETWORK; check --network NAME and -n NAMESPACE", "only advice is changed")
	require.NoError(t, step.AdaptHints(step.Plugin, nil))
}
