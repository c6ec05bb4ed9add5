package resync

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// Plan checks and plans the replacement of one validator's chain data. confirmed is the user's consent to the deletion
// of the previous data. A dry run, in which s.LockHold is nil because it holds no lock, needs no consent.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, source Source, confirmed bool) (step.Result, error) {
	if s.Common.Resume {
		return planning.FinishPendingOnly(ctx, s, opts)
	}
	request, err := checkRequest(s, source, confirmed)
	if err != nil {
		return step.Result{}, err
	}
	if _, err := planning.FinishPending(ctx, s, opts); err != nil {
		return step.Result{}, err
	}
	if s.LockHold != nil && plan.HasResynced(s.Network.Status.LastOperation, s.Common.RunUID) {
		return step.Result{Message: "an earlier attempt of this run has replaced the data"}, nil
	}
	rs := &resyncer{Runner: restart.New(s, opts.Timeouts), session: s}
	if _, err := rs.ListNodeStates(ctx); err != nil {
		return step.Result{}, err
	}
	observed, err := planning.TakeCensus(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	ordinal, _ := s.Layout.Ordinal(s.Common.Names[0]) // the name was validated when the session was set up
	validator := observed.Get(ordinal)
	// Followers are never in status.roster.
	missingFromRoster := network.RosterEntryOf(s.Network, ordinal) == nil && s.LockHold != nil && !roster.IsFollower(ordinal)
	if validator == nil || missingFromRoster {
		return step.Result{}, fault.New(fault.Config, "%s is not a validator of this network yet", s.Common.Names[0]).
			WithAdvice("list the validators with: %s", remedy.Status())
	}
	resyncPlan := plan.Resync{Source: Describe(request), KeepOld: request.KeepOld, DeleteFirst: request.DeleteFirst, RunUID: s.Common.RunUID}
	if rs.isAlreadyInProgress(ordinal, observed.NodeStates.ByOrdinal[ordinal], request) {
		return planning.PrintAndRecord(ctx, s, plan.MakeResync(observed, *validator, resyncPlan))
	}
	rs.compareAppHashes(ctx, observed, ordinal, request)
	// Read the peer connections, which show whether another validator depends on this node.
	s.ReadMeshForFollowerRestart(ctx, observed, roster.Ordinals{ordinal})
	blocksLeft, err := rs.blocksUntilJail(ctx, observed, validator)
	if err != nil {
		return step.Result{}, err
	}
	if observed.IsSigning(*validator) {
		resyncPlan.MissableBlocks = max(0, blocksLeft)
	}
	// Refuse a resync shortly before a chain upgrade.
	_, err = upgradeguard.RequireNoImminentUpgrade(ctx, s, observed)
	if err == nil {
		// If the chain needs this validator for its quorum, the resync is allowed only if the user accepts a pause of
		// the chain.
		refusal := plan.CheckResync(s.Network, observed, validator, blocksLeft)
		resyncPlan.PausesChain, err = plan.CheckResyncPause(observed, *validator, refusal, s.MayPauseChain())
	}
	if err == nil {
		err = rs.checkRestart(ctx, observed, *validator, request)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.PrintAndRecord(ctx, s, plan.MakeResync(observed, *validator, resyncPlan))
}

// checkRestart returns an error if the restart for the resync, or the pod's image, would fail the safety checks of
// package gate.
func (rs *resyncer) checkRestart(ctx context.Context, observed *census.Census, validator census.Validator, request v1alpha1.ResyncRequest) error {
	planned, err := rs.planTransition(ctx, observed, validator, request)
	if err != nil {
		return err
	}
	_, err = gate.CheckImagePulls(ctx, rs.session, observed, gate.RestartCheckInput(validator.Ordinal, planned))
	return err
}

// checkRequest refuses invalid parameters before the run has any effect.
func checkRequest(s *step.Session, source Source, confirmed bool) (request v1alpha1.ResyncRequest, err error) {
	if err := adapters.RequireKnownApplication(s.Network.Spec.Chain, "resync"); err != nil {
		return request, err
	}
	if len(s.Common.Names) != 1 {
		return request, fault.New(fault.Config, "a resync takes exactly one validator, not %d", len(s.Common.Names)).WithAdvice("name one validator")
	}
	request, err = source.Request()
	if err != nil {
		return request, err
	}
	if err := checkURLMayBeStored(s.Log, request.Snapshot, s.Common.Names[0]); err != nil {
		return request, err
	}
	if s.LockHold != nil && !confirmed && !request.KeepOld {
		return request, fault.New(fault.Config, "a resync deletes the chain data of %s", s.Common.Names[0]).
			WithAdvice("confirm with --yes, or keep the data with --keep-old (in a workflow: -p yes=true or -p keepOld=true)")
	}
	return request, nil
}
