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

// printLog prints the logs of the steps in a workflow's pod. It runs in the container "main". It succeeds even if a
// step fails, because Argo stops all containers when one fails, and bases a retry on the first container that
// failed.
func printLog(steps []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	dir := spool.FromEnvironment()
	if dir == "" || len(steps) == 0 {
		fmt.Fprintf(os.Stderr, "rollcall: %s takes the names of the pod's steps, and their directory in %s\n", spool.Command, spool.Variable)
		return int(fault.Config)
	}
	// Argo's executor logs to standard error, and only lines of one stream keep their order.
	if err := dir.Print(ctx, os.Stderr, steps); err != nil {
		fmt.Fprintf(os.Stderr, "warning: cannot print the log of the steps: %v; read it with: argo logs WORKFLOW -c %s\n", err, steps[0])
	}
	return int(fault.OK)
}
