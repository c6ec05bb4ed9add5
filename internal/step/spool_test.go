package step_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

func TestTheReadableLogEndsWithTheResultOrTheCause(t *testing.T) {
	for want, s := range map[string]fixed{
		"  fixed            staked\n":                        {res: step.Result{Message: "staked"}},
		"error: refused\ncause: too few\nnext:  request 4\n": {err: fault.New(fault.Refused, "refused").Because("too few").WithAdvice("request 4")},
	} {
		unset(t)
		t.Setenv(spool.DirVariable, t.TempDir())
		t.Setenv("ROLLCALL_TERMINATION_LOG", t.TempDir())
		require.EqualValues(t, fault.CodeOf(s.err), step.Main(s, nil))
		var out strings.Builder
		require.NoError(t, spool.FromEnvironment().Print(t.Context(), &out, []string{s.Name()}))
		report, err := spool.FromEnvironment().Conclude([]string{s.Name()})
		require.NoError(t, err)
		if report.Error != nil {
			require.Equal(t, fault.Refused, report.Error.ExitCode)
			out.WriteString(report.Error.Report().String())
		}
		require.Equal(t, want, out.String())
	}
}
