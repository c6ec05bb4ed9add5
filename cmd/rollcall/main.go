// Command rollcall runs the steps of Rollcall's operations. A step is one part of an operation, such as acquire-lock or stake, and runs
// in a container of a Workflow or Job.
//
// As with busybox, the image has one link to this binary for each step. The name of the link, or else the first argument, selects the step.
// One binary is smaller to pull than several, because the steps share most of their dependencies.
package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"text/tabwriter"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/inspector"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/spool"
	"github.com/rollcall-dev/rollcall/internal/version"
	"github.com/rollcall-dev/rollcall/steps"
	"github.com/rollcall-dev/rollcall/steps/reconcile"
)

// reconcileGCPercent replaces Go's default GOGC of 100 in the reconcile step, which runs on a schedule. It shrinks
// the heap by a third, but costs CPU time. The other steps keep the default, because users wait for them.
const reconcileGCPercent = 30

func main() {
	runtime.MemProfileRate = 0 // nothing reads the heap profile
	os.Exit(realMain(os.Args))
}

func realMain(args []string) int {
	name, rest := filepath.Base(args[0]), args[1:]
	if _, ok := steps.Find(name); !ok && len(rest) > 0 {
		name, rest = rest[0], rest[1:]
	}
	if s, ok := steps.Find(name); ok {
		if name == reconcile.Step.Name() && os.Getenv("GOGC") == "" {
			debug.SetGCPercent(reconcileGCPercent)
		}
		return step.Main(s, rest)
	}
	switch name {
	case restorejob.Command:
		return restoreVolume(rest)
	case inspector.Command:
		return inspectVolumes(rest)
	case spool.Command:
		return printLog(rest)
	case "--list-steps":
		for _, s := range steps.All {
			fmt.Println(s.Name())
		}
	case "--version", "version":
		fmt.Println(version.String())
	case "--help", "-h", "help":
		usage(os.Stdout)
	default:
		if len(args) == 1 {
			usage(os.Stdout)
			break
		}
		fmt.Fprintf(os.Stderr, "rollcall: unknown step %q\n\n", name)
		usage(os.Stderr)
		return int(fault.Config)
	}
	return int(fault.OK)
}

func usage(w io.Writer) {
	fmt.Fprint(w, "rollcall runs one step of an operation on a validator set in Kubernetes.\n\nUsage: rollcall STEP [--help]\n\nSteps:\n")
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	for _, s := range steps.All {
		fmt.Fprintf(t, "  %s\t%s\n", s.Name(), s.Summary())
	}
	_ = t.Flush()
	fmt.Fprint(w, "\nFlags: --list-steps, --version\n")
}
