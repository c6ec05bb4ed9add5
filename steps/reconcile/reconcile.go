// Package reconcile is the step that detects drift, a difference between the network's desired and observed state, and
// starts its repair.
//
// Unless ROLLCALL_NETWORK is set, the step reconciles the oldest ValidatorNetwork of the namespace.
//
// For a network without drift, the step logs one line and writes nothing. If no ValidatorNetwork exists yet, the step
// succeeds without an effect. A busy lock is not a failure either, because it means that another run is in progress.
// The step releases the lock of a run that has ended, or that has not renewed the lock for its TTL, such as a run on a
// lost Kubernetes node.
//
// The step starts at most one repair, and only if no other run has held the lock since the step observed the network.
// It reports the drift that the network's drift policy does not allow it to repair. A repair is an Argo Workflow in the
// namespace. If no Argo controller picks up the Workflow, the same steps run in this process, with the same rules. The
// step does not guarantee that the network has the desired state afterwards: the reconcile CronJob and the watcher
// Deployment run it again.
//
// If the validators' PodDisruptionBudgets are configured, the step blocks drains of Kubernetes nodes while a run is in
// progress, and while the validator set cannot tolerate an eviction.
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

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	reconciler.Settings
	JobDeadline time.Duration `split_words:"true" desc:"deadline that the step gives its own Job after 10 seconds, so that the CronJob's short deadline ends only pods that cannot start; if empty, the Job is not changed"`
}

// Step is the reconcile command.
var Step = step.New("reconcile", "detect drift and repair it according to the network's drift policy", reconcile, step.NeedsOnlyCluster, step.WithoutDryRun)

func reconcile(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if cfg.JobDeadline > 0 && cfg.RunKind == "Job" {
		jobs := s.Clients.Kube.BatchV1().Jobs(s.Clients.Namespace)
		stop := extendDeadline(ctx, s.Log, jobs, cfg.RunName, cfg.JobDeadline)
		defer stop()
	}
	if err := s.FindReconciledNetwork(ctx); errors.Is(err, network.ErrNoNetwork) {
		return step.Result{Message: fmt.Sprintf("nothing to do yet: %s in namespace %s", network.ErrNoNetwork, s.Clients.Namespace)}, nil
	} else if err != nil {
		return step.Result{}, err
	}
	printReport := func(report drift.Report) error { return report.Write(os.Stdout) }
	outcome, err := reconciler.ReconcileOnce(ctx, s, reconciler.Options{Settings: cfg.Settings, Show: printReport}, run.Operate)
	if err != nil {
		return step.Result{}, err
	}
	res := step.Result{
		Message: outcome.Message,
		Outputs: map[string]string{"outcome": string(outcome.Ending), "drift": fmt.Sprint(len(outcome.Report.Differences))},
	}
	if outcome.Workflow != "" {
		res.Outputs["workflow"] = outcome.Workflow
	}
	return res, errors.Join(outcome.Failure, outcome.Unguarded)
}
