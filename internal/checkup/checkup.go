// Package checkup has the checks of a network's workloads and pods. The commands status, doctor and adopt, and the plans of
// the operations, each select from them, and add no advice of their own.
//
// The checks of the chain and of its validators are the rules of package census.
package checkup

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Snapshot is what the checks know about a network.
type Snapshot struct {
	restartcheck.Checker
	// Desired are the validators that the network should have.
	Desired roster.Ordinals
	// InTransition are the nodes with an unfinished restart, key change or resync.
	InTransition roster.Ordinals
	// Census is nil if the chain was not queried, or has not responded.
	Census *census.Census
	// EditedSettings are the ConfigMaps that have changed since their nodes started.
	EditedSettings []restartcheck.StaleSetting
	// Explainer reads the logs of failed containers. A caller that polls keeps it, so that each log is read once.
	Explainer *workload.Explainer
}

// Check examines a network. It changes nothing, and reports what it cannot read with the severity Unknown.
type Check func(context.Context, Snapshot) []diag.Finding

var (
	// Settings find what lets Kubernetes or another tool restart a validator or delete its data, and what hinders an operation.
	Settings = []Check{UpdateStrategies, VolumeClaims, Restarts, UpgradeHazards, GitOpsResults}
	// Failures find why a pod does not work.
	Failures = []Check{FailedContainers, RefusedPods}
)

// Run returns the findings of the checks, in their order.
func (s Snapshot) Run(ctx context.Context, checks ...Check) (all []diag.Finding) {
	for _, check := range checks {
		all = append(all, check(ctx, s)...)
	}
	return all
}

func only(f diag.Finding) []diag.Finding { return []diag.Finding{f} }
