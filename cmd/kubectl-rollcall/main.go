// Command kubectl-rollcall is the kubectl plugin of Rollcall: kubectl rollcall.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "k8s.io/client-go/plugin/pkg/client/auth" // the logins that kubectl has, such as OIDC

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// signalError is the cause of a context that was canceled by a signal.
type signalError struct{ syscall.Signal }

func (i signalError) Error() string { return "stopped by a signal: " + i.String() }

// duplicateWindow is how long further signals count as copies of the first. The timeout(1) command sends its signal
// twice: to the process, and then to the process group.
const duplicateWindow = 500 * time.Millisecond

// contextUntilSignal returns a context that SIGINT or SIGTERM cancels. Further signals are ignored for the duration of window. After that,
// another signal ends the process immediately.
func contextUntilSignal(window time.Duration) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		received, _ := (<-signals).(syscall.Signal)
		cancel(signalError{received})
		time.AfterFunc(window, func() { signal.Stop(signals) })
	}()
	return ctx
}

func main() {
	ctx := contextUntilSignal(duplicateWindow)
	root := cli.Command()
	root.SetArgs(cli.Args(os.Args))
	err := root.ExecuteContext(ctx)
	if err == nil {
		return
	}
	cli.PrintError(os.Stderr, err)
	code := int(fault.CodeOf(err))
	if interruption := (signalError{}); errors.As(context.Cause(ctx), &interruption) {
		code = 128 + int(interruption.Signal) // the shell convention
	}
	os.Exit(code)
}
