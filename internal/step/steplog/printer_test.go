package steplog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// printerTo returns a Printer for a terminal of the given width, or for a pipe if that is 0.
func printerTo(out *bytes.Buffer, width int) *Printer {
	return &Printer{Progress: NewProgress(out, out, PlainTerminal(width))}
}

func waitEntry(state, elapsed string) string {
	return `{"level":"INFO","msg":"waiting","step":"stake","for":"` + state + `","elapsed":"` + elapsed + `"}` + "\n"
}

func TestALogInAPipe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ log, want string }{
		"a message":                              {`{"msg":"lock released","level":"INFO","step":"release-lock"}`, "  release-lock     lock released\n"},
		"an entry without a step":                {`{"msg":"hello"}`, "  main             hello\n"},
		"a table is printed unchanged":           {"BATCH  VALIDATORS\n1      5", "BATCH  VALIDATORS\n1      5\n"},
		"an attribute of an unexpected type":     {`{"plan":{"a":1},"for":3,"msg":"hello"}`, "  main             hello\n"},
		"a truncated entry is dropped":           {`{"msg":"hel`, ""},
		"the lines of Argo's executor are noise": {"time=\"2026-12-01T10:00:00Z\" level=info msg=\"capturing logs\"\n{\"msg\":\"sub-process exited\",\"argo\":true}\nError: exit status 6", ""},
		"the final error is left to the command": {`{"level":"ERROR","msg":"refused","exitCode":5}`, ""},
		"any other error is printed":             {`{"level":"ERROR","msg":"no metrics"}`, "  main             no metrics\n"},
		"a wait is printed when it changes": {waitEntry("a block", "0s") + waitEntry("a block", "10s") + waitEntry("a vote", "11s"),
			"  stake            waiting (a block)\n  stake            waiting (a vote)\n"},
		"a counter is printed twice a minute": {
			waitEntry("0 so far; 20 blocks, about 34 s", "0s") + waitEntry("13 so far", "22s") + waitEntry("18 so far", "31s") + waitEntry("19 so far", "33s"),
			"  stake            waiting (0 so far; 20 blocks, about 34 s)\n  stake            waiting (18 so far)\n"},
		"alternating states are printed once": {
			waitEntry("a block", "0s") + waitEntry("a vote", "1s") + waitEntry("a block", "2s") + waitEntry("a vote", "3s"),
			"  stake            waiting (a block)\n  stake            waiting (a vote)\n"},
		"a new height alone is no change": {waitEntry("at height 7: a vote", "0s") + waitEntry("at height 8: a vote", "1s"),
			"  stake            waiting (at height 7: a vote)\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			printerTo(&out, 0).Print(strings.NewReader(c.log), "main")
			require.Equal(t, c.want, out.String())
		})
	}
}

func TestAWaitOnATerminalIsRedrawnAndErased(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	l := printerTo(&out, 40)
	l.Print(strings.NewReader(waitEntry("a block", "0s")+waitEntry("a longer state", "10.1s")+`{"msg":"staked"}`+"\n"+waitEntry("a vote", "0s")), "main")
	l.Close()
	l.Println("too late")
	const oneRow, twoRows = "\r\x1b[J", "\r\x1b[A\x1b[J"
	require.Equal(t, "  stake            waiting (a block)"+oneRow+"  stake            waiting (a longer state) 10s"+twoRows+
		"  main             staked\n  stake            waiting (a vote)"+oneRow, out.String())
}

func TestFailuresThatTheCommandDoesNotReturnArePrinted(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	l := printerTo(&out, 0)
	fail := func(step, message string) {
		require.True(t, l.Print(strings.NewReader(`{"level":"ERROR","msg":"`+message+`","exitCode":75}`), step))
	}
	l.BeginAttempt()
	fail("plan", "no node responds")
	l.BeginAttempt()
	fail("stake", "the run's own error")
	fail("release-lock", "the exit handler's error")
	require.Equal(t, "  plan             attempt failed, retrying: no node responds\n  release-lock     the exit handler's error\n", out.String())
}

func TestRemovedLogsAreReportedOncePerAttempt(t *testing.T) {
	t.Parallel()
	var out, errOut bytes.Buffer
	l := &Printer{Progress: NewProgress(&out, &errOut, PlainTerminal(0))}
	for range 2 {
		l.BeginAttempt()
		for _, step := range []string{"plan", "scale", "stake"} {
			require.False(t, l.Print(strings.NewReader("unable to retrieve container logs for containerd://0a1b"), step))
		}
	}
	require.Empty(t, out.String())
	require.Equal(t, strings.Repeat("warning: cannot show the progress of this attempt: the kubelet has removed its logs\n", 2), errOut.String())
}

func TestAReplayOfTwoHoursTakesFewLinesInAPipe(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	for second := 0; second < 7200; second += 5 {
		state := fmt.Sprintf("pod validator-4: syncing blocks, at height %d; %d blocks, about %d min to go", 70*second, 69*(7200-second), (7200-second)/60)
		log.WriteString(waitEntry(state, fmt.Sprint(second, "s")))
	}
	var out bytes.Buffer
	printerTo(&out, 0).Print(strings.NewReader(log.String()), "main")
	require.InDelta(t, 24, strings.Count(out.String(), "\n"), 4, out.String())
}
