package fault_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestDescribe(t *testing.T) {
	t.Parallel()
	crashed := fault.New(fault.TimedOut, "validator-5 is not ready").Because("container node: %w", io.EOF).WithAdvice("kubectl logs validator-5")
	missing := func(name string) error {
		return fault.New(fault.Config, "Secret %s does not exist", name).WithAdvice("restore it; then run again")
	}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"a plain error is one line": {io.EOF, "error: EOF\n"},
		"Because marks the cause":   {crashed, "error: validator-5 is not ready\ncause: container node: EOF\nnext:  kubectl logs validator-5\n"},
		"an empty cause is omitted": {fault.New(fault.Config, "no").Because("").WithAdvice("retry"), "error: no\nnext:  retry\n"},
		"wrapping keeps all parts": {fmt.Errorf("the run has failed in wait-ready: %w", errors.Join(crashed)),
			"error: the run has failed in wait-ready: validator-5 is not ready\ncause: container node: EOF\nnext:  kubectl logs validator-5\n"},
		"Wrap marks the cause too": {fault.New(fault.Config, "cannot connect").Wrap(io.EOF), "error: cannot connect\ncause: EOF\n"},
		"a label marks no cause":   {fmt.Errorf("--rpc: %w", missing("a")), "error: --rpc: Secret a does not exist\nnext:  restore it; then run again\n"},
		"the innermost hint comes first": {fault.New(fault.Config, "cannot start").Wrap(missing("a")).WithAdvice("see the guide"),
			"error: cannot start\ncause: Secret a does not exist\nnext:  restore it; then run again\n       see the guide\n"},
		"joined errors share a hint": {errors.Join(missing("a"), missing("b")),
			"error: Secret a does not exist\n       Secret b does not exist\nnext:  restore it; then run again\n"},
		"text after a wrapped error stays": {fmt.Errorf("%w; nothing was changed", missing("a")),
			"error: Secret a does not exist; nothing was changed\nnext:  restore it; then run again\n"},
		"a hint that a wrapper leaves out is not printed": {fmt.Errorf("hidden%.0w", missing("a")), "error: hidden\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report := fault.Describe(c.err)
			require.Equal(t, c.want, report.String())
			require.Equal(t, report, fault.Describe(report.ToError(fault.Refused)), "a report survives the way through a log")
		})
	}
}

func TestACallersHintReplacesTheDefault(t *testing.T) {
	t.Parallel()
	wait := fault.New(fault.TimedOut, "timed out").WithDefaultAdvice()
	require.Equal(t, "fix the cause, then run again to resume", fault.Describe(wait).Next)
	require.Equal(t, wait.Error(), fault.Message(wait).String())

	rollback := fault.New(fault.TimedOut, "rolled back: %w", wait).WithAdvice("%s", remedy.Roll())
	repeated := fault.New(fault.Refused, "unfinished: %w", rollback).WithAdvice("%s", remedy.Roll())
	require.Equal(t, "kubectl rollcall roll", fault.Describe(repeated).Next)
	require.Equal(t, "unfinished: rolled back: timed out; kubectl rollcall roll", fault.Message(repeated).String())
}

func TestBecauseKeepsOneLineAndTheChain(t *testing.T) {
	t.Parallel()
	err := fault.New(fault.Refused, "stake: %w", io.ErrClosedPipe).Because("read: %w", io.EOF).WithAdvice("retry")
	require.EqualError(t, err, "stake: io: read/write on closed pipe: read: EOF; retry")
	require.ErrorIs(t, err, io.ErrClosedPipe)
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}
