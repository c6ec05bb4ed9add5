package spool

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/filelock"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
)

// This file runs in the container "main" of a workflow's pod. The other containers each run one step, and append their
// logs to a file in a shared directory. This code prints that log.

// pollInterval is the interval between two reads of the log. It is short, because the pod ends only after the last
// read.
const pollInterval = 50 * time.Millisecond

// StartLimit is how long the containers of a pod wait for a step to start. Argo does not end the pod if a step is killed
// before it has registered.
const StartLimit = time.Minute

// Print prints the log as text until the steps have ended. steps must be in
// execution order, and must not be empty. After ctx has ended, Print waits only for the steps that have started.
func (d Dir) Print(ctx context.Context, out io.Writer, steps []string) error {
	logReader, logWriter := io.Pipe()
	go func() { _ = logWriter.CloseWithError(d.copyLog(ctx, logWriter, steps[len(steps)-1])) }()
	const noTerminal = steplog.PlainTerminal(0)
	printer := steplog.NewPrinter(steplog.NewProgress(out, out, noTerminal), remedy.Caller{})
	printer.Print(logReader, "")
	_, err := io.Copy(io.Discard, logReader)
	return err
}

// copyLog copies the log to w until no step can add to it. That is the case once lastStep has started and no step is
// running. No other step can start afterwards, because lastStep waits for all the others before it ends.
func (d Dir) copyLog(ctx context.Context, w io.Writer, lastStep string) error {
	for lastActive := time.Now(); ; time.Sleep(pollInterval) {
		_, err := os.Stat(d.path(stepPrefix + lastStep))
		isIdle := d.noStepIsRunning()
		if !isIdle {
			lastActive = time.Now()
		}
		ended := isIdle && (err == nil || ctx.Err() != nil || time.Since(lastActive) > StartLimit)
		text, err := d.drainLog()
		if len(text) > 0 && err == nil {
			_, err = w.Write(text)
		}
		if ended || err != nil {
			return err
		}
	}
}

// noStepIsRunning tries to lock runningFile exclusively. That succeeds only if no step holds its shared lock.
func (d Dir) noStepIsRunning() bool {
	f, err := d.openLocked(runningFile, filelock.ExclusiveNonBlocking)
	return err == nil && f.Close() == nil
}
