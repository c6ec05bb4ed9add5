package spool

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/filelock"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
)

// poll is the interval between two reads of the log. It also delays the end of the pod.
const poll = 50 * time.Millisecond

// ProvingStep is the step whose result becomes the pod's proof: the sentence that the workflow shows as its verified
// result. In a pod without this step, the last step's result is used.
const ProvingStep = "verify-consensus"

// Print prints the log as text until the steps have ended, and stores their proof if all have succeeded. steps are
// in their order, and must not be empty. After ctx has ended, Print waits only for the steps that have started.
func (d Dir) Print(ctx context.Context, out io.Writer, steps []string) error {
	log, feed := io.Pipe()
	go func() { _ = feed.CloseWithError(d.follow(ctx, feed, steps[len(steps)-1])) }()
	failed := steplog.NewPrinter(steplog.NewProgress(out, out, steplog.Plain(0)), remedy.Caller{}).Print(log, "")
	if _, err := io.Copy(io.Discard, log); err != nil || failed { // a step that fails writes its error to the log
		return err
	}
	var proof []byte
	for _, step := range steps {
		result, _ := os.ReadFile(d.path(stepPrefix + step)) // absent if the step has never started
		if len(result) == 0 {
			_, err := fmt.Fprint(out, fault.Report{
				Summary: "step " + step + " ended without a result",
				Cause:   "its container was probably killed, or could not start",
				Next:    "run argo get for this workflow, which shows the container's state and any retry",
			})
			return err
		}
		if step == ProvingStep || !slices.Contains(steps, ProvingStep) {
			proof = result
		}
	}
	return os.WriteFile(d.path(proofFile), proof, 0o644)
}

// follow copies the log until no step can add to it. The last step outlives the start of all others.
func (d Dir) follow(ctx context.Context, w io.Writer, last string) error {
	for ; ; time.Sleep(poll) {
		_, err := os.Stat(d.path(stepPrefix + last))
		ended := (err == nil || ctx.Err() != nil) && d.idle()
		text, err := d.take()
		if len(text) > 0 && err == nil {
			_, err = w.Write(text)
		}
		if ended || err != nil {
			return err
		}
	}
}

// idle reports whether no step is running.
func (d Dir) idle() bool {
	f, err := d.lock(runningFile, filelock.ExclusiveNow)
	return err == nil && f.Close() == nil
}
