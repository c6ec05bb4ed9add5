// Package membership checks and plans the operations that change the set of validators: scale-up, scale-down, remove
// and replace. It also starts and stops the validators' pods. The transactions are sent elsewhere, by the stake and
// unstake steps.
package membership

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// Plan plans an operation that changes which validators the network has: scale-up, scale-down, remove or replace.
// abandonDelegations is the user's confirmation that validators with delegations may be removed.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, abandonDelegations bool) (step.Result, error) {
	powerPerStake, err := s.Adapter.Power(s.Network.Spec.Stake.Amount)
	if err != nil {
		return step.Result{}, err
	}
	observed, err := takeCensusOrRestorePods(ctx, s, opts)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planFromCensus(ctx, s, observed, opts, powerPerStake, abandonDelegations)
	if err != nil && s.LockHold != nil {
		startPodsDespiteRefusal(ctx, s, observed.NodeStates, err)
		// The earlier load-keys step has added the new validators to status.roster. The planning has failed, so they
		// will not join: remove them.
		removeUnjoined := func(vnet *v1alpha1.ValidatorNetwork) bool { return network.DropUnstartedValidators(vnet, observed) }
		if _, err := s.Store.UpdateStatus(ctx, s.LockHold.Token(), removeUnjoined); err != nil {
			s.Log.Warn("cannot remove the validators that did not join from the roster", "error", err)
		}
	}
	return res, err
}

// startPodsDespiteRefusal starts the missing pods of the consensus set's members after a plan was
// refused. Reconcile repairs a missing pod with the same operation, so the refusal would last until the chain jails them.
func startPodsDespiteRefusal(ctx context.Context, s *step.Session, workloads *workload.NodeStates, planErr error) {
	if !fault.HasCode(planErr, fault.Refused) || !RestoresMissingPods(s) {
		return
	}
	if err := StartPodsWithUnchangedKeys(ctx, s, workloads); err != nil {
		s.Log.Warn("the missing pods of the staked validators were not started", "error", err)
	}
}

// planFromCensus builds and checks the plan from a census. It records the plan unless this is a dry run, which holds no
// lock.
func planFromCensus(
	ctx context.Context, s *step.Session, observed *census.Census, opts planning.Options, powerPerStake int64, abandonDelegations bool,
) (step.Result, error) {
	resolveManualChanges(s, observed)
	if err := cmp.Or(
		plan.CheckFirstPlan(observed, s.Layout, s.DesiredValidators, s.Common.Wanted > 0),
		plan.CheckOperatorsUnused(observed, s.DesiredValidators),
		plan.CheckNoOtherJailedCrashing(s.Network, observed, s.Common.Operation, s.DesiredValidators, s.Common.Names),
		plan.CheckManualChanges(s.Network, observed, s.Common.Operation, s.DesiredValidators, s.Common.Repair),
	); err != nil {
		return step.Result{}, err
	}
	if err := checkLeavingOperatorKeys(ctx, s, observed); err != nil {
		return step.Result{}, err
	}
	if !operation.Get(s.Common.Operation).OnlyStakes() {
		// If the chain's active set is full, other validators wait for a place in it. Find out which of them would take
		// the places of the leaving validators.
		if err := s.ReadWaitingValidators(ctx, observed, plan.LeavingValidators(observed, s.DesiredValidators)); err != nil {
			return step.Result{}, err
		}
	}
	scalePlan, err := plan.Make(s.Network, observed, string(s.Common.Operation), s.DesiredValidators, powerPerStake)
	if err == nil {
		err = checkPlan(ctx, s, observed, scalePlan, powerPerStake)
	}
	if err == nil {
		err = checkLaterSteps(ctx, s, observed, scalePlan, opts.Timeouts)
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.PrintPlan(s, scalePlan)
	// Checked after the plan is printed, which lists the delegations.
	if err == nil && !operation.Get(s.Common.Operation).OnlyStakes() && !abandonDelegations {
		err = plan.CheckDelegationsProtected(s.Network, observed, s.DesiredValidators)
	}
	if err == nil { // checked before anything is recorded, because a refused operation must change nothing
		err = checkPodChangesAllowed(ctx, s, observed.NodeStates, scalePlan)
	}
	if err != nil || s.LockHold == nil {
		return res, err
	}
	if err := RecordMembers(ctx, s, observed.CurrentValidatorCount(), validatorsToChange(s, observed)); err != nil {
		return step.Result{}, err
	}
	if !scalePlan.Empty() {
		if err := planning.RecordPlan(ctx, s, scalePlan); err != nil {
			return step.Result{}, err
		}
		s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventPlanned, res.Message)
	}
	return res, nil
}

// checkPodChangesAllowed checks that the run is allowed to start and stop the pods of a plan.
func checkPodChangesAllowed(ctx context.Context, s *step.Session, workloads *workload.NodeStates, scalePlan *plan.Plan) error {
	if len(scalePlan.PodsToStart)+len(scalePlan.PodsToStop) == 0 {
		return nil
	}
	if err := workload.CheckNotOperatorOwned(workloads.SharedStatefulSet); err != nil || !s.HasRunPermissions() {
		return err
	}
	pods := workloads.ValidatorsAfterScaling(s.DesiredValidators)
	if len(scalePlan.PodsToStart) > 0 { // the pods of leaving validators keep running until a later step stops them
		pods = pods.Union(workloads.ExpectedValidators())
	}
	return s.Workload.DryRunScale(ctx, pods)
}

// checkPlan makes the checks of a plan other than the quorum check, and adds their findings to the plan.
func checkPlan(ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan, powerPerStake int64) error {
	// Refuse changes shortly before a chain upgrade. A halted chain is exempt, because it must get its missing pods.
	if len(scalePlan.Changes) > 0 && !observed.IsHalted() {
		if _, err := upgradeguard.RequireNoImminentUpgrade(ctx, s, observed); err != nil {
			return err
		}
	}
	if err := staking.CheckChainNotHalted(s, observed, scalePlan); err != nil {
		return err
	}
	if err := plan.CheckReplacementsStaked(scalePlan.Operation, observed, s.DesiredValidators, s.Common.Names); err != nil {
		return err
	}
	planning.ReadZones(ctx, s, observed, 1)
	change := plan.SetChange{Network: s.Network, Census: observed, Operation: scalePlan.Operation, Desired: s.DesiredValidators, StakePower: powerPerStake}
	scalePlan.AddDomainForecasts(change.ResultingSet())
	if err := change.CheckBeforeScheduling(); err != nil {
		return err
	}
	if !scalePlan.Empty() {
		snapshot := checkup.Snapshot{Checker: s.RestartChecker(observed.NodeStates), Census: observed}
		scalePlan.Warnings = append(scalePlan.Warnings, checkup.PlanWarnings(snapshot.Run(ctx, drainsBlockedBy(scalePlan, change)))...)
	}
	if !operation.Get(s.Common.Operation).OnlyStakes() && !observed.NodeStates.IsScaledExternally() {
		if err := checkPeersStayConnected(ctx, s, observed, observed.NodeStates.ValidatorsAfterScaling(s.DesiredValidators)); err != nil {
			return err
		}
	}
	if err := checkNewNodesCanSync(ctx, s, observed); err != nil {
		return err
	}
	return checkStakesAndListDelegations(ctx, s, observed, scalePlan)
}

// RecordMembers stores the run's desired validators in the ValidatorNetwork. running is the number of validators
// that are running now, and changing are the validators that must be staked or unstaked.
func RecordMembers(ctx context.Context, s *step.Session, running int, changing roster.Ordinals) (err error) {
	if s.Network, err = s.WaitForStableCount(ctx); err != nil {
		return err
	}
	// In a network that spans several Kubernetes clusters, each cluster has a copy of the ValidatorNetwork, and a
	// manual edit changes only one copy. If the copies differ, the copy with the highest fencing token (spec.token)
	// wins. A manual edit does not raise that token. So write the spec even if this run changes nothing in it: the
	// write adds this run's token, and the edited spec then wins in all clusters.
	editedManually := s.Network.Spec.Clusters != nil && s.Network.Spec.Token != s.LockHold.Token()
	desired := network.MembershipOf(s.Layout, s.DesiredValidators)
	desired.Changing = changing
	if operation.Get(s.Common.Operation).Removes() && s.Layout.HasMembers() {
		// For a removal by name, first drop the names from status.members. The reason is that SetMembership below
		// writes the spec first and the status second. Suppose that the run died in between, and the user then cleared
		// the name from spec.retired. The status would still list the removed validator, so the lower count in the spec
		// would remove a different validator.
		s.Network, err = s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
			members := roster.Members(vnet)
			vnet.Status.Members = slices.DeleteFunc(slices.Clone(members), func(name string) bool { return slices.Contains(s.Common.Names, name) })
			network.RequestChanges(vnet, changing)
			return len(vnet.Status.Members) < len(members)
		})
		if err != nil {
			return err
		}
	}
	switch {
	case !editedManually && network.IsMembershipRecorded(s.Network, desired):
		// The ValidatorNetwork already records these validators.
	case s.IsStartedByReconcile():
		s.Network, err = s.Store.SetMembershipForRepair(ctx, s.LockHold.Token(), desired, running)
	default:
		s.Network, err = s.Store.SetMembership(ctx, s.LockHold.Token(), desired)
	}
	return err
}

// checkLeavingOperatorKeys verifies the operator keys of leaving validators that are in the consensus set, but have no staking
// record. Either such a validator has just left, or its Secret holds the wrong operator key, in which case it cannot
// be unstaked.
func checkLeavingOperatorKeys(ctx context.Context, s *step.Session, observed *census.Census) error {
	var identities []chain.Identity
	for _, validator := range observed.Validators {
		if !s.DesiredValidators.Has(validator.Ordinal) && validator.SetEntry != nil && validator.StakingRecord.Status == chain.Unstaked {
			identities = append(identities, validator.Identity)
		}
	}
	if len(identities) == 0 {
		return nil
	}
	return s.Adapter.Check(ctx, identities)
}

// takeCensusOrRestorePods takes a census, the snapshot of the pods and the chain on which the plan is based. In two
// cases, it first starts the missing pods of the validators in status.roster:
//   - A scale-up finds too few pods to observe the chain.
//   - Pods were scaled away while their validators still had a stake, and the chain has halted before the reconcile
//     step could unstake them.
func takeCensusOrRestorePods(ctx context.Context, s *step.Session, opts planning.Options) (*census.Census, error) {
	restoreAndRetry := func(selectPods recovery.PodSelector) (*census.Census, error) {
		if err := recovery.StartMissingValidators(ctx, s, opts.Timeouts, selectPods); err != nil {
			return nil, err
		}
		return planning.TakeCensus(ctx, s)
	}
	observed, censusErr := planning.TakeCensus(ctx, s)
	if censusErr == nil && finishesScaleDown(s) && plan.IsHaltedWithMissingPods(s.Network, observed, s.DesiredValidators) {
		return restoreAndRetry(plan.MissingPods)
	}
	noNodeResponds := errors.Is(censusErr, census.ErrNoConsensusData) && fault.HasCode(censusErr, fault.Transient)
	if !noNodeResponds || !operation.Get(s.Common.Operation).OnlyStakes() {
		return observed, censusErr
	}
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingDesiredPods(s.Network, workloads, s.DesiredValidators)
	switch {
	case len(missing) == 0:
		return nil, censusErr
	case s.LockHold == nil:
		return nil, fault.New(fault.Transient, "no plan is possible while %s have no pod", strings.Join(workloads.Layout.Names(missing), ", ")).
			Because("%w", censusErr).
			WithAdvice("start them with: %s", remedy.Scale(len(s.DesiredValidators)))
	}
	return restoreAndRetry(plan.MissingDesiredPods)
}

// finishesScaleDown reports whether the reconcile step has started this run to finish a scale-down whose count is
// already recorded.
func finishesScaleDown(s *step.Session) bool {
	// A result of true lets takeCensusOrRestorePods repair a chain that has halted because pods were scaled away. A
	// test can disable the safety check that prevents such a halt. Disable the repair too in that case, because it
	// would hide the halt from the test.
	if guardswitch.DisabledByTest("scaled-away-while-joining") {
		return false
	}
	isRepair := s.LockHold != nil && s.IsStartedByReconcile()
	return isRepair && operation.Get(s.Common.Operation).ScalesDown() && int(s.Network.Status.Wanted) == len(s.DesiredValidators)
}
