package gate

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file refuses the restart of a signing validator if a setting of its next pod delays the start for too long.

// checkDoubleSignSetting returns an error if double_sign_check_height would keep the node from starting. CometBFT exits while
// that many of the latest blocks have its signature, so the chain must continue without it, and must not jail it meanwhile.
func checkDoubleSignSetting(
	ctx context.Context, session *step.Session, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition,
) error {
	setting, err := session.RestartChecker(observed.NodeStates).DoubleSignSetting(ctx, validator.Ordinal, restart.ToRevision)
	if err != nil || setting.Blocks == 0 {
		return err
	}
	refusal := fault.New(fault.Refused, "%s is not restarted, because its node would start only after %d blocks without its signature",
		observed.DisplayName(validator.Ordinal), setting.Blocks).Because("%s", setting.Message).WithAdvice("%s", setting.Advice)
	if observed.IsHalted() || len(plan.NeededForQuorum(observed, roster.Ordinals{validator.Ordinal})) > 0 {
		return refusal
	}
	budget, err := JailBudget(ctx, session, observed, &validator)
	if err == nil && budget >= 0 && setting.Blocks >= budget {
		return refusal
	}
	return err
}

// checkVolumeSetup returns an error if the kubelet would change the owner of every file, and the running pod has waited so long
// for its volumes that the same wait would get the validator jailed.
func checkVolumeSetup(
	ctx context.Context, session *step.Session, observed *census.Census, validator census.Validator, restart *v1alpha1.Transition,
) error {
	setup := workload.SetupTime(validator.Pod)
	if setup <= plan.RestartTime(session.Network) || session.Network.Spec.Safety.RestartSeconds > 0 || observed.IsHalted() {
		return nil
	}
	result, err := session.RestartChecker(observed.NodeStates).Check(ctx, diag.VolumeOwnership, RestartCheckInput(validator.Ordinal, restart))
	if err != nil || result.Severity != diag.Warning {
		return err
	}
	budget, err := JailBudget(ctx, session, observed, &validator)
	if err != nil || budget < 0 || observed.DurationOfBlocks(budget) >= setup+plan.RestartTime(session.Network) {
		return err
	}
	return fault.New(fault.Refused, "a restart could get %s jailed: it may miss only %s, and its pod has waited %s for its volumes",
		observed.DisplayName(validator.Ordinal), census.FormatBlocks(int(budget), observed.DurationOfBlocks(1)), setup.Round(time.Second)).
		Because("%s", result.Message).
		WithAdvice("%s; if that wait had another cause, %s", result.Advice, remedy.SetFieldTask("put the time of a restart into", "spec.safety.restartSeconds"))
}
