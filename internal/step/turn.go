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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step/filelock"
)

// The containers of a workflow's pod start all at once. ROLLCALL_ORDER names their
// steps in the order in which they work; each waits for the one before it, and does
// nothing when that didn't succeed.
//
// A step holds a lock on its own file in ROLLCALL_OUT for as long as its process
// lives, so whoever waits goes on at the very moment of its end, however it ends.
// Argo's own way, dependencies between containers, looks only once a second. And it
// fails the steps that are left out, of which Argo then shows the first by name
// instead of the one that failed.

// turnStarts is how often to look whether the step before has begun to exist.
const turnStarts = 20 * time.Millisecond

// The states of a step's file.
const (
	turnWaiting = "waiting"
	turnWorking = "working"
	turnDone    = "done"
	turnFailed  = "failed"
	// turnInterrupted is a failure that a retry of the pod may overcome.
	turnInterrupted = "interrupted"
)

// turn is a step's place among those of its pod; nil for a step on its own.
type turn struct {
	file   *os.File // locked
	before string   // path of the file of the step before; empty for the first
	name   string   // of that step
}

func turnOrder() []string { return strings.Fields(os.Getenv(Prefix + "_ORDER")) }

func turnsFolder() string { return filepath.Join(os.Getenv(Prefix+"_OUT"), ".turns") }

// takeTurn joins the steps that ROLLCALL_ORDER names, if it names this one.
func takeTurn(name string) (*turn, error) {
	order := turnOrder()
	i := slices.Index(order, name)
	if i < 0 {
		return nil, nil
	}
	dir := turnsFolder()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fault.Wrap(err, "cannot coordinate with the pod's other steps")
	}
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fault.Wrap(err, "cannot coordinate with the pod's other steps")
	}
	// Only the next step may have it, for a moment: it finds that this one hasn't begun.
	if err := filelock.Lock(f, filelock.Exclusive); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	t := &turn{file: f}
	if i > 0 {
		t.name = order[i-1]
		t.before = filepath.Join(dir, t.name)
	}
	return t, t.say(turnWaiting)
}

func (t *turn) say(state string) error {
	if err := t.file.Truncate(0); err != nil {
		return err
	}
	_, err := t.file.WriteAt([]byte(state), 0)
	return err
}

// await waits until it is this step's turn. left says why it isn't going to work:
// the step before didn't succeed. A signal is an error: the step before may have
// succeeded, and a run that lacks its last steps hasn't.
func (t *turn) await(ctx context.Context) (left string, err error) {
	if t == nil {
		return "", nil
	}
	if t.before != "" {
		ended := make(chan string, 1)
		go func() { ended <- ending(t.before) }()
		select {
		case <-ctx.Done():
			return "", fault.New(fault.Transient, "stopped by a signal while step %s was in progress", t.name).Hint("%s", remedy.Resume)
		case state := <-ended:
			if state != turnDone {
				return t.skip(state), nil
			}
		}
	}
	return "", t.say(turnWorking)
}

// skip passes on how the previous step has ended, and returns the text that the workflows' retry expression reads.
func (t *turn) skip(previous string) string {
	if previous == turnFailed {
		_ = t.say(turnFailed) // any other state also skips the next step
		return t.name + " did not succeed"
	}
	return t.name + " was interrupted"
}

// ending waits for the end of the step with the file and returns the last state.
func ending(path string) string {
	for ; ; time.Sleep(turnStarts) {
		f, err := os.Open(path)
		if err != nil {
			continue // not there yet
		}
		state := ""
		if filelock.Lock(f, filelock.Shared) == nil {
			b, _ := os.ReadFile(path)
			state = string(b)
		}
		_ = f.Close() // and with it the lock
		if state != "" {
			return state
		}
	}
}

// end tells the next step how this one ended; it goes on when the process is gone.
func (t *turn) end(err error) {
	if t == nil {
		return
	}
	state := turnDone
	if fault.Is(err, fault.Transient) {
		state = turnInterrupted
	} else if err != nil {
		state = turnFailed
	}
	_ = t.say(state) // without it the next step finds that this one died at work
}
