// Package spool passes the logs of a pod's steps to the pod's container "main", through a shared directory, the spool.
//
// Each step runs in its own container, but "argo logs" and "argo submit --log" read only the container "main", and Argo
// takes a pod's outputs only from that container. The steps also keep their own JSON logs, and never wait for "main" to
// read the spool.
package spool

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/step/filelock"
)

// Command is the subcommand of the rollcall binary that prints a spool.
const Command = "print-log"

// DirVariable is the environment variable that names the shared directory.
const DirVariable = "ROLLCALL_SPOOL"

// Dir is the directory that the containers share. If it is the empty string, RegisterStep, RecordSuccess and Write do
// nothing.
type Dir string

// FromEnvironment returns the directory that DirVariable names.
func FromEnvironment() Dir { return Dir(os.Getenv(DirVariable)) }

// The files in a Dir.
const (
	logFile       = "log"       // the text that has not been printed yet
	runningFile   = "running"   // every step holds a shared lock on it until its process ends
	operationFile = "operation" // the run's entry of the history
	failureFile   = "failure"   // the error of the step that has failed
	stepPrefix    = "step-"     // step-NAME exists once the step has started, and holds its result once it has succeeded
)

// maxUnread bounds the log in bytes, because the kubelet evicts a pod whose volume exceeds its size limit.
const maxUnread = 512 << 10

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// openLocked opens a file and locks it until it is closed.
func (d Dir) openLocked(name string, mode filelock.Mode) (*os.File, error) {
	f, err := os.OpenFile(d.path(name), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	if err := filelock.Lock(f, mode); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// RegisterStep registers a running step. The reader of the log waits until unregister is called or the step's process
// ends.
func (d Dir) RegisterStep(step string) (unregister func(), err error) {
	if d == "" {
		return func() {}, nil
	}
	f, err := d.openLocked(runningFile, filelock.Shared)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(d.path(stepPrefix+step), nil, 0o644); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// RecordSuccess records that a step has succeeded. proof is a sentence that states the verified result.
func (d Dir) RecordSuccess(step, proof string) error {
	if d == "" {
		return nil
	}
	return os.WriteFile(d.path(stepPrefix+step), []byte(proof+"\n"), 0o644)
}

// Write appends to the log. It drops what it cannot store, because a copy of the log must not fail a step.
func (d Dir) Write(p []byte) (int, error) {
	if d == "" {
		return len(p), nil
	}
	if f, err := d.openLocked(logFile, filelock.Exclusive); err == nil {
		if info, err := f.Stat(); err == nil && info.Size()+int64(len(p)) <= maxUnread {
			_, _ = f.Write(p)
		}
		_ = f.Close()
	}
	return len(p), nil
}

// drainLog returns the log and empties the file, so that the file stays small even if a run waits and logs for months.
func (d Dir) drainLog() ([]byte, error) {
	if info, err := os.Stat(d.path(logFile)); err == nil && info.Size() == 0 { // as in most polls
		return nil, nil
	}
	f, err := d.openLocked(logFile, filelock.Exclusive)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(f)
	return text, errors.Join(err, f.Truncate(0), f.Close())
}
