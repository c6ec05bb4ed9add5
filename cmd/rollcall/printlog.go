package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

// printLog runs in the container "main" of an Argo Workflow's pod, whose other containers each run one of the named steps. Argo takes the
// pod's log, outputs and result from this container. So it prints the steps' logs, and exits with the code of the step that has failed.
func printLog(steps []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	dir := spool.FromEnvironment()
	if dir == "" || len(steps) == 0 {
		fmt.Fprintf(os.Stderr, "rollcall: %s takes the names of the pod's steps, and their directory in %s\n", spool.Command, spool.DirVariable)
		return int(fault.Config)
	}
	// Print to standard error, where Argo's executor logs too. Lines keep their order only within one stream.
	if err := dir.Print(ctx, os.Stderr, steps); err != nil {
		fmt.Fprintf(os.Stderr, "warning: cannot print the log of the steps: %v; read it with: argo logs WORKFLOW -c %s\n", err, steps[0])
	}
	report, err := dir.Conclude(steps)
	if err != nil {
		fmt.Fprintln(os.Stderr, "warning: cannot write the output parameters:", err)
	}
	if report.Error == nil {
		return int(fault.OK)
	}
	fmt.Fprint(os.Stderr, report.Error.Report())
	if err := step.WriteTerminationText(report.Error.Text); err != nil {
		fmt.Fprintln(os.Stderr, "warning: cannot write the termination message:", err)
	}
	return int(report.Error.ExitCode)
}
