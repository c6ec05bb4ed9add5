package doctor

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// desiredCount returns the desired number of validators.
func (e *examination) desiredCount() int {
	return int(network.TargetCount(e.network, network.CountInputs{RunningValidators: e.network.Status.Validators}))
}

// sharedStatefulSet returns the StatefulSet that runs all validators, or nil if there is none.
func (e *examination) sharedStatefulSet(ctx context.Context) *appsv1.StatefulSet {
	workloads, err := e.session.Workload.List(ctx)
	if err != nil {
		return nil
	}
	return workloads.SharedStatefulSet
}

// checkManifests checks whether applying the user's manifests would overwrite the validator count that Rollcall has set.
func (e *examination) checkManifests() {
	const check = diag.Manifests
	desired := network.ResolveDesiredCount(e.network, network.CountInputs{RunningValidators: e.network.Status.Validators})
	switch {
	case desired.IgnoredManager != "":
		e.reportWithFix(check, diag.Failed,
			remedy.New("remove spec.wanted from the manifest, because Rollcall manages this field; to set the count, run %s",
				e.pluginCommand(remedy.ScaleN())), "%s applies a ValidatorNetwork with spec.wanted", desired.IgnoredManager)
	case desired.OverriddenManifest != nil:
		e.report(check, diag.Info, "%s", desired.Advice(e.network))
	}
}
