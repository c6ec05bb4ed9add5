package step

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// exit does what the end of a step's process does.
func exit(t *testing.T, s *turn) { require.NoError(t, s.file.Close()) }

func join(t *testing.T, name string) *turn {
	t.Helper()
	s, err := registerTurn(name)
	require.NoError(t, err)
	require.NotNil(t, s)
	return s
}

// awaiting calls await beside the test.
func awaiting(ctx context.Context, s *turn) <-chan string {
	said := make(chan string, 1)
	go func() {
		left, err := s.await(ctx)
		if err != nil {
			left = err.Error()
		}
		said <- left
	}()
	return said
}

// requireWaitsIn returns once the waiting step is inside a function, and fails if that step continues instead.
// It reads the goroutines' stacks, because synctest cannot wait for a goroutine that is blocked by a file lock.
func requireWaitsIn(t *testing.T, function string, said <-chan string) {
	t.Helper()
	stacks := make([]byte, 1<<20)
	for {
		for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			if strings.Contains(stack, "step.awaitFinalState(") && strings.Contains(stack, function+"(") {
				return
			}
		}
		select {
		case s := <-said:
			require.FailNow(t, "the second step continued before the first had ended", s)
		case <-time.After(time.Millisecond):
		}
	}
}

func TestStepsTakeTurns(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(t *testing.T, first *turn)
		left string
	}{
		"after a success the next one works":     {func(_ *testing.T, first *turn) { first.end(nil) }, ""},
		"after a failure it is left out":         {func(_ *testing.T, first *turn) { first.end(errors.New("no")) }, "plan did not succeed"},
		"after a kill it is left out":            {func(*testing.T, *turn) {}, "plan was interrupted"},
		"after a transient error it is left out": {func(_ *testing.T, first *turn) { first.end(fault.New(fault.Transient, "no")) }, "plan was interrupted"},
	} {
		for _, firstComes := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				t.Setenv("ROLLCALL_ORDER", "plan  stake save-state")
				t.Setenv("ROLLCALL_OUT", t.TempDir())
				var first, second *turn
				if firstComes {
					first, second = join(t, "plan"), join(t, "stake")
				} else {
					second = join(t, "stake")
				}
				said := awaiting(t.Context(), second)
				if !firstComes {
					requireWaitsIn(t, "time.Sleep", said) // it has found that the first step has not started
					first = join(t, "plan")
				}
				left, err := first.await(t.Context())
				require.NoError(t, err)
				require.Empty(t, left)
				c.end(t, first)
				requireWaitsIn(t, "filelock.Lock", said)
				exit(t, first)
				require.Equal(t, c.left, <-said)
				exit(t, second)
				if c.left != "" {
					third := join(t, "save-state")
					require.Equal(t, strings.Replace(c.left, "plan", "stake", 1), <-awaiting(t.Context(), third))
					exit(t, third)
				}
			})
		}
	}
}

func TestASignalEndsTheWaitForATurn(t *testing.T) {
	t.Setenv("ROLLCALL_ORDER", "plan stake")
	t.Setenv("ROLLCALL_OUT", t.TempDir())
	first, second := join(t, "plan"), join(t, "stake")
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		_, err := second.await(ctx)
		failed <- err
	}()
	cancel()
	err := <-failed
	require.Equal(t, fault.Transient, fault.CodeOf(err))
	require.ErrorContains(t, err, "stopped by a signal while step plan was in progress")
	exit(t, first)
	exit(t, second)
}

func TestAStepOnItsOwnTakesNoTurn(t *testing.T) {
	t.Setenv("ROLLCALL_ORDER", "plan stake")
	t.Setenv("ROLLCALL_OUT", t.TempDir())
	s, err := registerTurn("verify-consensus")
	require.NoError(t, err)
	require.Nil(t, s)
	left, err := s.await(t.Context())
	require.NoError(t, err)
	require.Empty(t, left)
	s.end(nil)
}
