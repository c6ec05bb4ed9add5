package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
	"github.com/rollcall-dev/rollcall/steps/internal/imagepull"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// maxImageLength is the CRD's limit for the length of an image reference.
const maxImageLength = 512

// Plan proves that the chain is halted, and plans the restart of all validators. The recovery supersedes any unfinished
// restarts of earlier runs, because those cannot be verified without new blocks.
func Plan(ctx context.Context, session *step.Session, opts planning.Options, image string) (step.Result, error) {
	if session.Common.Resume {
		return planning.FinishPendingOnly(ctx, session, opts)
	}
	image = strings.TrimSpace(image)
	if len(image) > maxImageLength || strings.ContainsFunc(image, unicode.IsSpace) {
		return step.Result{}, fault.New(fault.Config, "the image must be a reference of at most %d characters without spaces, not %+.80q",
			maxImageLength, image)
	}
	if err := adapters.RequireKnownApplication(session.Network.Spec.Chain, "recover with an image"); err != nil && image != "" {
		return step.Result{}, err
	}
	rec := &recovery{restart.New(session, opts.Timeouts), session}
	height, err := rec.proveHalt(ctx)
	if errors.Is(err, errNotHalted) && session.LockHold != nil && hasInterruptedRecovery(session) {
		return finishInterrupted(ctx, session, opts, image)
	}
	if err != nil {
		return step.Result{}, err
	}
	diagnosis, err := explainHalt(ctx, session, height)
	if err != nil {
		return step.Result{}, err
	}
	nodeStates, err := rec.ListNodeStates(ctx)
	if err == nil && nodeStates.IsScaledExternally() {
		err = plan.CheckQuorumHasPods(session.Network, nodeStates, diagnosis.Total)
	}
	if err != nil {
		return step.Result{}, err
	}
	batch, err := planTransitions(ctx, session, nodeStates, height, image)
	if err != nil {
		return step.Result{}, err
	}
	details, ordinals := plan.Recovery{Image: image, RunUID: session.Common.RunUID}, slices.Sorted(maps.Keys(batch))
	if details.Warnings, err = checkRecovery(ctx, session, nodeStates, batch, image); err != nil {
		return step.Result{}, err
	}
	// Pull the images before any pod is deleted, so that the nodes keep serving queries if a pull fails.
	if err := imagepull.PullForHaltedRestart(ctx, session, nodeStates, ordinals, image, opts.Timeouts.ReadyTimeout); err != nil {
		return step.Result{}, err
	}
	return planning.PrintAndRecord(ctx, session, plan.MakeRecovery(session.Network, nodeStates, ordinals, height, details))
}

// checkRecovery returns an error if the new pods could not start. Otherwise it returns the warnings for the plan. batch
// has the status record of each planned restart, by ordinal.
func checkRecovery(
	ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, batch map[int]*v1alpha1.Transition, image string,
) (warnings []remedy.Advice, err error) {
	ordinals := roster.Ordinals(slices.Sorted(maps.Keys(batch)))
	if missing := plan.MissingPods(session.Network, nodeStates, session.DesiredValidators); session.HasRunPermissions() && len(missing) > 0 {
		if err := session.Workload.DryRunScale(ctx, missing.Union(nodeStates.ExpectedValidators())); err != nil {
			return nil, err
		}
	}
	bases, err := haltrestart.BaseRevisions(ctx, session, nodeStates, ordinals, image, haltrestart.AtHalt)
	if err != nil {
		return nil, err
	}
	hazards, err := hazard.FindInNetwork(ctx, session.Clients, session.Network, nodeStates)
	if err != nil {
		return nil, err
	}
	// If a pod template has undeployed changes that the recovery leaves out, bases maps it to the earlier, working
	// revision that gets the image instead.
	deploysLatestTemplates := len(bases) == 0
	if finding, found := hazard.FirstRestartBlocker(hazards, deploysLatestTemplates); found {
		// A rolling restart is impossible on a halted chain, so the advice names the recover command instead.
		advice := finding.Advice.MapCommands(func(command remedy.Command) remedy.Advice {
			if command.HasSameTypeAndName(remedy.Roll()) {
				command = remedy.RecoverWith(image)
			}
			return command.Advice()
		})
		return nil, fault.New(fault.Refused, "%s", finding.Message).WithAdvice("%s", advice)
	}
	restarts := haltrestart.RestartsToCheck(session, nodeStates, ordinals, image, bases)
	if err := gate.CheckPlannedRestarts(ctx, session, nodeStates, precondition.Recovery, restarts, batch); err != nil {
		return nil, err
	}
	_, warnings = followersToRestart(ctx, session, nodeStates, image)
	warnings = append(warnings, session.RestartChecker(nodeStates).Warnings(ctx, restarts)...)
	if session.HasRunPermissions() {
		err = workload.DryRunCreateBlockedPods(ctx, session.Clients, nodeStates)
	}
	warnings = append(warnings, haltrestart.RevertedTemplateWarnings(nodeStates, bases, image)...)
	if image != "" {
		warnings = append(warnings, plan.CosmovisorWarnings(nodeStates, ordinals)...)
	}
	return append(warnings, checkup.PlanWarnings(hazards)...), err
}

// hasInterruptedRecovery reports whether an earlier attempt of this run, or an earlier run, has begun a recovery and
// not finished it. That recovery might be the reason why the chain is running again.
func hasInterruptedRecovery(session *step.Session) bool {
	recordedPlan, _ := plan.FromStatus(session.Network.Status.LastOperation) // an unreadable plan does not belong to this run
	if recordedPlan.Recovery != nil && recordedPlan.Recovery.RunUID == session.Common.RunUID {
		return true
	}
	return slices.ContainsFunc(network.NodesInTransition(session.Network), func(o int) bool {
		return network.TransitionOf(session.Network, o).Kind == v1alpha1.TransitionRecover
	})
}

func finishInterrupted(ctx context.Context, session *step.Session, opts planning.Options, image string) (step.Result, error) {
	_, err := planning.FinishPending(ctx, session, opts)
	if err == nil {
		err = Verify(ctx, session, image)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.RecordEmptyPlan(ctx, session, "an interrupted recovery has restarted the chain")
}

// explainHalt prints the likely cause of the halt. It returns an error if the chain has halted for an upgrade. Only the
// upgrade command may end such a halt, because it also records which binaries must not run again.
func explainHalt(ctx context.Context, session *step.Session, height int64) (*census.Diagnosis, error) {
	diagnosis, err := session.DiagnoseHalt(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(session.Out, "Likely cause: %s\n", diagnosis.Message)
	for _, group := range diagnosis.Groups {
		fmt.Fprintf(session.Out, "  %s\n", diagnosis.DescribeGroup(group))
	}
	declaredHaltHeight := plan.NextHaltHeight(session.Network, height) // from spec.upgrades
	// height is 0 if no node has responded.
	atDeclaredHeight := declaredHaltHeight > 0 && (declaredHaltHeight == height || height == 0)
	if diagnosis.Reason == census.CauseMissedUpgrade || diagnosis.Reason == census.CauseHaltHeight && atDeclaredHeight {
		return nil, fault.New(fault.Refused, "the chain has halted for an upgrade").
			Because("%s", diagnosis.Message).WithAdvice("run: %s", remedy.UpgradeTo("IMAGE"))
	}
	return diagnosis, nil
}
