package runs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestAStepGetsTheTextOfAWorkflowParameter(t *testing.T) {
	for _, reason := range []string{"{{workflow.uid}}", "{{=1+1}}", "{{{ open", `"a" 'b' \c`, "two\nlines", "{one}", "Ünï 🙂"} {
		parameters := map[string]string{operation.ParamReason: reason}
		require.NoError(t, requirePrintable(parameters), reason)
		w := Request{Parameters: parameters}.newWorkflow("roll-1")
		submitted := w.Spec.Arguments.GetParameterByName(operation.ParamReason).Value.String()
		require.NotContains(t, submitted, "{{", "Argo begins a tag there")

		t.Setenv(operation.EnvVar(operation.ParamReason), submitted)
		var config struct{ Reason string }
		require.NoError(t, step.LoadFromEnvironment(&config))
		require.Equal(t, reason, config.Reason)
	}
	for _, reason := range []string{"\x1b[31m", "\a", "\xff"} {
		require.ErrorContains(t, requirePrintable(map[string]string{operation.ParamReason: reason}), "parameter reason", "%q", reason)
	}
}
