// Package forceunlock forcibly releases the lock of a stuck run.
//
// The step releases the lock only if the specified lock ID is current. The run that held the lock is fenced: its next
// change is rejected. The user and the reason are recorded in the DeploymentLock resource and in an Event.
//
// It does not check whether the run is stuck; the user must verify that. A run that no longer
// exists needs no forced unlock, because the next run takes over its lock.
package forceunlock

import (
	"context"

	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	LockID string `split_words:"true" required:"true" desc:"ID of the lock to release, as printed when a run finds the lock busy, for example demo-7"`
}

// Step is the force-unlock command.
var Step = step.New("force-unlock", "forcibly release the lock of a stuck run", forceUnlock)

func forceUnlock(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if cfg.Reason == "" {
		return step.Result{}, fault.New(fault.Config, "bad configuration: %s_REASON: is required: specify the reason for the forced unlock", step.EnvPrefix)
	}
	if cfg.DryRun {
		return step.Result{Message: "dry run: the lock is not released"}, nil
	}
	if s.Common.RunUID == "" { // a user runs the step outside a Workflow or Job
		s.Common.RunUID = string(uuid.NewUUID())
	}
	vnet, err := s.Store.Get(ctx)
	if err != nil {
		return step.Result{}, err
	}
	networkLock, err := s.NewLock(vnet)
	if err != nil {
		return step.Result{}, err
	}
	if err := networkLock.ForceUnlock(ctx, cfg.LockID, cfg.Reason); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: "lock " + cfg.LockID + " was force-unlocked; its run is fenced"}, nil
}
