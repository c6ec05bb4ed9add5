package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
)

// printLog prints the logs of the named steps, each of which runs in its own container of an Argo Workflow's pod. printLog itself runs in the
// container "main", whose log Argo shows by default.
//
// It exits with 0 even if a step fails. Argo stops all containers when one of them fails, and the exit code of the first failed
// container determines whether Argo retries. That exit code must come from the step, not from printLog.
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
	return int(fault.OK)
}
