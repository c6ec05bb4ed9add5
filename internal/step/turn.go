package step

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/step/spool"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/filelock"
)

// This file makes the steps of a workflow's pod take turns. The pod's containers start concurrently, and ROLLCALL_ORDER
// lists their steps in execution order. Each step waits for the previous step, and is skipped unless that step has
// succeeded.
//
// A step locks its own state file in ROLLCALL_OUT for the life of its process, and the next step waits for that lock.
// The next step therefore continues as soon as the process ends, even if the process is killed.
//
// Argo's container dependencies are not used, for two reasons. Argo checks them only once a second. Argo also marks
// skipped steps as failed, and then reports the alphabetically first of them instead of the step that really failed.

// turnPollInterval is how often a step checks whether the previous step has created its state file.
const turnPollInterval = 20 * time.Millisecond

// The states of a step's file.
const (
	turnWaiting     = "waiting"     // the step waits for the previous step
	turnWorking     = "working"     // the step is running
	turnDone        = "done"        // the step has succeeded
	turnFailed      = "failed"      // the step, or an earlier step, has failed, and a retry would not help
	turnInterrupted = "interrupted" // the step has failed, but a retry of the pod might succeed
)

// turn is a step's position in the order of its pod. It is nil for a step that runs alone.
type turn struct {
	file         *os.File // this step's state file, which stays locked
	previousFile string   // the state file of the previous step; empty for the first step
	previousStep string
}

func turnOrder() []string { return strings.Fields(os.Getenv(EnvPrefix + "_ORDER")) }

func turnsDir() string { return filepath.Join(os.Getenv(EnvPrefix+"_OUT"), ".turns") }

// registerTurn creates and locks the step's state file. It returns nil if ROLLCALL_ORDER does not list the step.
func registerTurn(name string) (*turn, error) {
	order := turnOrder()
	i := slices.Index(order, name)
	if i < 0 {
		return nil, nil
	}
	dir := turnsDir()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fault.Wrap(err, "cannot coordinate with the pod's other steps")
	}
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fault.Wrap(err, "cannot coordinate with the pod's other steps")
	}
	// This can block briefly, while the next step checks whether this step has started.
	if err := filelock.Lock(f, filelock.Exclusive); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	t := &turn{file: f}
	if i > 0 {
		t.previousStep = order[i-1]
		t.previousFile = filepath.Join(dir, t.previousStep)
	}
	return t, t.writeState(turnWaiting)
}

func (t *turn) writeState(state string) error {
	if err := t.file.Truncate(0); err != nil {
		return err
	}
	_, err := t.file.WriteAt([]byte(state), 0)
	return err
}

// await waits until the previous step has ended. skipReason is set if that step did not succeed.
//
// If a signal ends the wait, await returns an error instead of a skipReason, because a skipped step exits with code 0.
// Suppose that the previous step still succeeds after the signal. All containers would then have exited with code 0,
// and the run would look successful although this step never ran.
func (t *turn) await(ctx context.Context) (skipReason string, err error) {
	if t == nil {
		return "", nil
	}
	if t.previousFile != "" {
		ended := make(chan string, 1)
		go func() { ended <- awaitFinalState(t.previousFile) }()
		select {
		case <-ctx.Done():
			return "", fault.New(fault.Transient, "stopped by a signal while step %s was in progress", t.previousStep).
				WithAdvice("%s", remedy.RunAgainToResume)
		case state := <-ended:
			if state != turnDone {
				return t.skip(state), nil
			}
		}
	}
	return "", t.writeState(turnWorking)
}

// skip records that this step is skipped, and returns the reason. previousState is the final state of the previous
// step.
func (t *turn) skip(previousState string) string {
	if previousState == turnFailed {
		_ = t.writeState(turnFailed) // if this write fails, the next step is still skipped
		return t.previousStep + " did not succeed"
	}
	return t.previousStep + " was interrupted"
}

// awaitFinalState waits until the step that owns a state file has exited, and returns its last state. A step that was
// killed before it could create the file counts as interrupted after spool.StartLimit.
func awaitFinalState(path string) string {
	for start := time.Now(); time.Since(start) < spool.StartLimit; time.Sleep(turnPollInterval) {
		f, err := os.Open(path)
		if err != nil {
			continue // the step has not started yet
		}
		state := ""
		if filelock.Lock(f, filelock.Shared) == nil {
			content, _ := os.ReadFile(path)
			state = string(content)
		}
		_ = f.Close() // also releases the lock
		if state != "" {
			return state
		}
	}
	return turnInterrupted
}

// end records the step's result. The next step reads it when this process has exited.
func (t *turn) end(err error) {
	if t == nil {
		return
	}
	state := turnDone
	if fault.HasCode(err, fault.Transient) {
		state = turnInterrupted
	} else if err != nil {
		state = turnFailed
	}
	_ = t.writeState(state) // if this fails, the next step treats this step as interrupted
}
