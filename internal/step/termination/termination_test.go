package termination_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

func roundTrip(t *testing.T, failure error) (m termination.Message, complete bool) {
	t.Helper()
	encoded, complete, err := termination.FailureMessage("plan", failure).Encode()
	require.NoError(t, err)
	require.LessOrEqual(t, len(encoded), 1024)
	m, ok := termination.Decode(string(encoded))
	require.True(t, ok)
	return m, complete
}

func TestTheThreePartsOfAnErrorSurviveTheMessage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		err  error
		want fault.Report
	}{
		"all parts": {
			fault.New(fault.TimedOut, "validator-5 is not ready").Because("exit code 1").WithAdvice("read its log"),
			fault.Report{Summary: "validator-5 is not ready", Cause: "exit code 1", Next: "read its log"},
		},
		"only a summary": {errors.New("no block"), fault.Report{Summary: "no block"}},
		"two errors with hints": {
			errors.Join(fault.New(fault.Config, "a").WithAdvice("fix a"), fault.New(fault.Config, "b").WithAdvice("fix b")),
			fault.Report{Summary: "a; b", Next: "fix a\nfix b"},
		},
	} {
		m, complete := roundTrip(t, c.err)
		require.True(t, complete, name)
		require.Equal(t, termination.OneLine(c.err.Error()), m.Text, name)
		require.Equal(t, c.want, m.Report(), name)
	}
}

func TestAnErrorThatIsCutKeepsItsHint(t *testing.T) {
	t.Parallel()
	m, complete := roundTrip(t, fault.New(fault.TimedOut, "not ready").Because("%s", strings.Repeat("log ", 500)).WithAdvice("read its log"))
	require.False(t, complete)
	require.Equal(t, "read its log", m.Report().Next)
	require.Regexp(t, `^not ready: (log )+.* \.\.\.$`, m.Report().Summary)
}

func TestAHugeHintIsCutToo(t *testing.T) {
	t.Parallel()
	m, _ := roundTrip(t, fault.New(fault.Refused, "refused").WithAdvice("%s", strings.Repeat("<", 5000)))
	require.Regexp(t, `^refused; <+ \.\.\.$`, m.Text)
	require.Equal(t, fault.Refused, m.ExitCode)
}

// Readers of earlier releases know only the text.
func TestTheRepetitionsNeverDisplaceText(t *testing.T) {
	t.Parallel()
	err := fault.New(fault.Refused, "refused").Because("%s", strings.Repeat("a", 500)).WithAdvice("%s", strings.Repeat("b", 400))
	m, complete := roundTrip(t, err)
	require.True(t, complete)
	require.Equal(t, err.Error(), m.Text)
	require.Equal(t, err.Advice.String(), m.Report().Next)
}

func TestTheCommandsSurviveACauseOfAnyLength(t *testing.T) {
	t.Parallel()
	for words := 0; words < 400; words += 10 {
		m, _ := roundTrip(t, fault.New(fault.TimedOut, "not ready").Because("%s", strings.Repeat("log ", words)).WithAdvice("run %s, or %s", remedy.Resync("a"), remedy.Roll()))
		require.Contains(t, m.Report().Text(remedy.Caller{Namespace: "ns"}), "run kubectl rollcall resync a -n ns, or kubectl rollcall roll -n ns", words)
	}
}

func TestALongHintIsNotCutBeforeItsCommand(t *testing.T) {
	t.Parallel()
	digest := strings.Repeat("f", 64)
	for words := 0; words < 400; words += 10 {
		err := fault.New(fault.TimedOut, "not ready").Because("%s", strings.Repeat("log ", words)).
			WithAdvice("%s; run %s, then %s", strings.Repeat(digest, 6), remedy.Kubectl("set image sts/a node=chain@%s", digest), remedy.Roll())
		m, _ := roundTrip(t, err)
		require.Contains(t, m.Report().Text(remedy.Caller{}), err.Advice.String(), words)
	}
}

// Scripts read the JSON without Decode.
func TestAMessageThatIsCutHasTheFieldNext(t *testing.T) {
	t.Parallel()
	failure := fault.New(fault.TimedOut, "not ready").Because("%s", strings.Repeat("log ", 500)).WithAdvice("read its log")
	encoded, _, err := termination.FailureMessage("plan", failure).Encode()
	require.NoError(t, err)
	require.Contains(t, string(encoded), `"next":"read its log"`)
}
