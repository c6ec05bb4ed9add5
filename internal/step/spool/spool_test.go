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
		proof, err := os.ReadFile(d.path(proofFile))
		require.NoError(t, err)
		require.Equal(t, "proof of verify-consensus\n", string(proof))
	})
}

func TestAStepThatIsKilledAfterTheVerificationLeavesNoProof(t *testing.T) {
	t.Parallel()
	d, printed := start(t.Context(), t, VerificationStep, "save-state")
	require.NoError(t, d.RecordSuccess(VerificationStep, "verified"))
	join(t, d, "save-state")()
	require.Contains(t, printed(), "error: step save-state ended without a result\n")
	require.NoFileExists(t, d.path(proofFile))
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
