// Command runner runs the repository's tests from the table in cases.go. Run it through make, or
// from the repository root:
//
//	runner [-list | -names | -results] NAME...
//
// A NAME is a tier, a case, or the first word of several cases. A run continues after a failure, and
// ends with a table. It stores results and logs in .test-results, and skips what has passed on the
// same files, so the same command resumes an interrupted run. It begins with what has failed, and then
// takes the oldest results first. It never retries a failure by itself.
//
// AGAIN=1 also runs what has passed. KEEP=1 also skips what has passed on other files. ONLY=REGEXP
// selects tests as go test -run does. SEED=N repeats the sample of a search.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

func main() {
	os.Exit(command(cases(), os.Args[1:], os.Stdout))
}

// command runs in the current directory, and returns the exit code.
func command(all []testCase, args []string, out io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	passed, err := execute(ctx, all, args, out)
	switch {
	case err != nil:
		fmt.Fprintln(out, "error:", err)
		return exitUsage
	case ctx.Err() != nil:
		return exitInterrupted
	case !passed:
		return exitFailed
	}
	return 0
}

func execute(ctx context.Context, all []testCase, args []string, out io.Writer) (passed bool, err error) {
	flags := flag.NewFlagSet("runner", flag.ContinueOnError)
	list := flags.Bool("list", false, "print the cases with their tests, and run nothing")
	names := flags.Bool("names", false, "print the names of the cases, and run nothing")
	results := flags.Bool("results", false, "save the last results in "+savedFile+", print them, and run nothing")
	if err := flags.Parse(args); err != nil {
		return false, err
	}
	if flags.NArg() == 0 {
		return false, errors.New("name a tier or a case; make list-tests prints them")
	}
	selected, err := selectCases(all, flags.Args())
	if err != nil {
		return false, err
	}
	if *results {
		return true, saveAndPrintResults(ctx, out, all, selected)
	}
	jobs, err := planJobs(os.DirFS("."), selected, os.Getenv("ONLY"))
	if err != nil {
		return false, err
	}
	switch {
	case *names:
		for _, j := range jobs {
			fmt.Fprintln(out, j.name)
		}
		return true, nil
	case *list:
		return true, printJobs(out, jobs)
	}
	rows, err := newRun(ctx, out).all(ctx, jobs)
	if err != nil {
		return false, err
	}
	return printResults(out, rows)
}
