// Package reconcile is the step that detects drift and starts its repair.
//
// A network without drift costs one log line and no write. A busy lock is not a failure, because
// another run is in progress. The step starts at most one repair, based on facts that no other run
// has changed since. It reports drift that it may not repair. The repair is a workflow in the
// namespace. If no Argo controller runs the workflow, the same steps run in this process, with the
// same rules. The step releases the lock of a run that has ended, or that has not renewed it for the
// TTL, such as one on a lost Kubernetes node. If no ValidatorNetwork exists
// yet, the step succeeds without an effect. It does not guarantee that the network has the desired
// state afterwards: the CronJob and the watcher reconcile again.
//
// If the validators' PodDisruptionBudgets are configured, the step blocks node drains while a run
// is in progress, and while the validator set cannot tolerate an eviction.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// Config of the step.
type Config struct {
	step.Common
	Settings
	JobDeadline time.Duration `split_words:"true" desc:"deadline that the step gives its own Job after 10 seconds, so that the CronJob's short deadline ends only pods that cannot start; if empty, the Job is not changed"`
}

// Step is reconcile.
var Step = step.New("reconcile", "detect drift and repair it according to the network's drift policy", reconcile, step.OnCluster, step.WithoutDryRun)

func reconcile(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	if c.JobDeadline > 0 && c.RunKind == "Job" {
		defer extendDeadline(ctx, s.Log, s.Clients.Kube.BatchV1().Jobs(s.Clients.Namespace), c.RunName, c.JobDeadline)()
	}
	if err := s.Find(ctx); errors.Is(err, network.ErrNone) {
		return step.Result{Message: fmt.Sprintf("nothing to do yet: %s in namespace %s", network.ErrNone, s.Clients.Namespace)}, nil
	} else if err != nil {
		return step.Result{}, err
	}
	o, err := Once(ctx, s, Options{Settings: c.Settings, Show: func(r drift.Report) error { return r.Write(os.Stdout) }})
	if err != nil {
		return step.Result{}, err
	}
	res := step.Result{Message: o.Message, Outputs: map[string]string{"outcome": string(o.Ending), "drift": fmt.Sprint(len(o.Report.Differences))}}
	if o.Workflow != "" {
		res.Outputs["workflow"] = o.Workflow
	}
	return res, errors.Join(o.Failure, o.Unguarded)
}

// Once compares the network with its desired state, and repairs it if necessary.
func Once(ctx context.Context, s *step.Session, c Options) (Outcome, error) {
	return reconciler.Once(ctx, s, c, run.Operate)
}

type (
	// Settings are what the CronJob and the watcher share.
	Settings = reconciler.Settings
	// Options configure one reconciliation.
	Options = reconciler.Options
	// Outcome is the result of one reconciliation.
	Outcome = reconciler.Outcome
	// Ending is how a reconciliation ended.
	Ending = reconciler.Ending
)

// The possible values of Ending.
const (
	AsWanted = reconciler.AsWanted
	Busy     = reconciler.Busy
	Reported = reconciler.Reported
	Repaired = reconciler.Repaired
	Failed   = reconciler.Failed
)
