package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/proxy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// restoreVolume replaces the chain data on a chain node's volume. It runs in the Job that the "resync" operation creates. Unlike the other
// commands of this binary, it is not implemented as a step.Step, because its pod has no access to the Kubernetes API.
func restoreVolume(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	request, err := nodeapi.ParseResync(os.Getenv(nodeapi.ResyncVariable))
	if len(args) != 1 {
		err = fault.New(fault.Config, "%s takes the node's home directory, and its request in %s", restorejob.Command, nodeapi.ResyncVariable)
	}
	if err == nil {
		err = proxy.BypassInCluster()
	}
	if err == nil {
		err = resync.Restore(ctx, args[0], request, step.NewLogger(os.Stderr))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "rollcall:", step.ErrorLine(err))
	}
	return int(fault.CodeOf(err))
}
