package spool

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// start prints a new spool in the background. The function waits for the end, and returns the text.
func start(ctx context.Context, t *testing.T, steps ...string) (Dir, func() string) {
	t.Helper()
	d, done := Dir(t.TempDir()), make(chan error)
	var out strings.Builder
	go func() { done <- d.Print(ctx, &out, steps) }()
	return d, func() string {
		require.NoError(t, <-done)
		return out.String()
	}
}

func join(t *testing.T, d Dir, step string) (leave func()) {
	t.Helper()
	leave, err := d.RegisterStep(step)
	require.NoError(t, err)
	return leave
}

// conclude returns the report, and the output parameters result, proof and report.
func conclude(t *testing.T, d Dir, steps ...string) (report Report, outputs []string) {
	t.Helper()
	report, err := d.Conclude(steps)
	require.NoError(t, err)
	for _, name := range []string{resultOutput, proofOutput, ReportOutput} {
		text, err := os.ReadFile(d.path(name))
		require.NoError(t, err)
		outputs = append(outputs, string(text))
	}
	return report, outputs
}

func TestStepsThatStartLateArePrintedAndProven(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		steps := []string{"plan", VerificationStep, "release-lock"}
		d, printed := start(t.Context(), t, steps...)
		for _, step := range steps {
			time.Sleep(time.Second)
			leave := join(t, d, step)
			fmt.Fprintf(d, `{"msg":"done","step":%q}`+"\n", step)
			require.NoError(t, d.RecordSuccess(step, "proof of "+step))
			leave()
		}
		require.Equal(t, "  plan             done\n  verify-consensus done\n  release-lock     done\n", printed())
		require.NoError(t, d.RecordOperation(v1alpha1.Operation{Type: "scale-up", Phase: v1alpha1.OperationSucceeded, Reason: "{{x}}", Plan: "{}"}, false))
		report, outputs := conclude(t, d, steps...)
		require.Nil(t, report.Error)
		require.Equal(t, []string{"succeeded", "proof of verify-consensus\n"}, outputs[:2])
		require.JSONEq(t, `{"type":"scale-up","phase":"Succeeded","reason":"{{x}}","validators":0,"token":0,"run":{"uid":""}}`, outputs[2])
		require.NotContains(t, outputs[2], "{{")
	})
}

func TestAStepThatIsKilledAfterTheVerificationLeavesNoProof(t *testing.T) {
	t.Parallel()
	d, printed := start(t.Context(), t, VerificationStep, "save-state")
	require.NoError(t, d.RecordSuccess(VerificationStep, "verified"))
	join(t, d, "save-state")()
	require.Empty(t, printed())
	require.NoError(t, d.RecordOperation(v1alpha1.Operation{Phase: v1alpha1.OperationSucceeded}, false))
	report, outputs := conclude(t, d, VerificationStep, "save-state")
	require.Equal(t, fault.Transient, report.Error.ExitCode, "Argo must retry")
	require.Equal(t, v1alpha1.OperationFailed, report.Phase)
	require.Contains(t, outputs[0], "step save-state ended without a result")
	require.Equal(t, "none", outputs[1])
}

func TestAfterASignalOnlyTheStepsThatHaveStartedAreAwaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, signal := context.WithCancel(t.Context())
		d, printed := start(ctx, t, "stake", "never-started")
		leave := join(t, d, "stake")
		signal()
		time.Sleep(time.Second)
		fmt.Fprint(d, `{"level":"ERROR","msg":"stopped","exitCode":75}`+"\nerror: stopped\n")
		leave()
		require.Equal(t, "error: stopped\n", printed())
	})
}

func TestOnlyTheUnreadPartOfTheLogIsLimited(t *testing.T) {
	t.Parallel()
	d := Dir(t.TempDir())
	for range 2 {
		for range 3 {
			_, err := d.Write(make([]byte, maxUnread/2))
			require.NoError(t, err)
		}
		text, err := d.drainLog()
		require.NoError(t, err)
		require.Len(t, text, maxUnread)
	}
}
