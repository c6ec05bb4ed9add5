// Package membership checks and plans the operations that change the set of validators: scale-up, scale-down, remove
// and replace. It also starts and stops the validators' pods. The transactions are sent elsewhere, by the stake and
// unstake steps.
package membership

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Plan plans an operation that changes which validators the network has: scale-up, scale-down, remove or replace.
// abandonDelegations is the user's confirmation that validators with delegations may be removed.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, abandonDelegations bool) (step.Result, error) {
	powerPerStake, err := s.Adapter.Power(s.Network.Spec.Stake.Amount)
	if err != nil {
		return step.Result{}, err
	}
	observed, err := censusOrRestore(ctx, s, opts)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planFromCensus(ctx, s, observed, opts, powerPerStake, abandonDelegations)
	if err != nil && s.Held != nil {
		// The load-keys step has added the new validators to status.roster. They will not join now, so remove them.
		removeUnjoined := func(vnet *v1alpha1.ValidatorNetwork) bool { return network.Forget(vnet, observed) }
		if _, err := s.Store.UpdateStatus(ctx, s.Held.Token(), removeUnjoined); err != nil {
			s.Log.Warn("cannot remove the validators that did not join from the roster", "error", err)
		}
	}
	return res, err
}

// planFromCensus builds and checks the plan from a census, which is a snapshot of the pods, the nodes and the chain. It
// records the plan unless this is a dry run, which holds no lock.
func planFromCensus(
	ctx context.Context, s *step.Session, observed *census.Census, opts planning.Options, powerPerStake int64, abandonDelegations bool,
) (step.Result, error) {
	if err := plan.CheckFirstPlan(observed, s.Order, s.Wanted, s.Common.Wanted > 0); err != nil {
		return step.Result{}, err
	}
	if err := plan.RefuseStakedOperators(observed, s.Wanted); err != nil {
		return step.Result{}, err
	}
	if err := plan.RefuseBesideJailed(s.Network, observed, s.Common.Operation, s.Wanted, s.Common.Names); err != nil {
		return step.Result{}, err
	}
	if err := checkOperators(ctx, s, observed); err != nil {
		return step.Result{}, err
	}
	if !operation.Of(s.Common.Operation).OnlyStakes() {
		// Find out which waiting validators would take the free places in a full active set.
		if err := s.ReadSuccessors(ctx, observed, plan.Leaving(observed, s.Wanted)); err != nil {
			return step.Result{}, err
		}
	}
	scalePlan, err := plan.Make(s.Network, observed, string(s.Common.Operation), s.Wanted, powerPerStake)
	if err == nil {
		err = admit(ctx, s, observed, scalePlan, powerPerStake)
	}
	if err == nil {
		err = preview(ctx, s, observed, scalePlan, opts.Patience)
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.Show(s, scalePlan)
	if err == nil && !operation.Of(s.Common.Operation).OnlyStakes() { // checked after the plan is printed, which lists the delegations
		err = plan.ProtectDelegations(s.Network, observed, s.Wanted, abandonDelegations)
	}
	if err == nil { // checked before anything is recorded, because a refused operation must change nothing
		err = mayChangePods(ctx, s, observed.Units, scalePlan)
	}
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := RecordMembers(ctx, s, observed.Running()); err != nil {
		return step.Result{}, err
	}
	if !scalePlan.Empty() {
		if err := planning.Record(ctx, s, scalePlan); err != nil {
			return step.Result{}, err
		}
		s.Event(ctx, network.Normal, "Planned", res.Message)
	}
	return res, nil
}

// checkPodChangesAllowed checks that the run is allowed to start and stop the pods of a plan.
func mayChangePods(ctx context.Context, s *step.Session, workloads *workload.Units, scalePlan *plan.Plan) error {
	if len(scalePlan.Added)+len(scalePlan.Removed) == 0 {
		return nil
	}
	if err := workload.RefuseOwned(workloads.Set); err != nil || !s.HasRunAccount() {
		return err
	}
	pods := workloads.After(s.Wanted)
	if len(scalePlan.Added) > 0 { // leaving pods are stopped later
		pods = pods.And(workloads.Asked())
	}
	return s.Workload.MayRun(ctx, pods)
}

// checkPlan makes the checks of a plan other than the quorum check, and adds their findings to the plan.
func admit(ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan, powerPerStake int64) error {
	// Refuse changes shortly before a chain upgrade. A halted chain is exempt, because it must get its missing pods.
	if len(scalePlan.Changes) > 0 && !observed.Halted() {
		if _, err := upgrade.RefuseNear(ctx, s, observed); err != nil {
			return err
		}
	}
	if err := staking.RefuseHalted(s, observed, scalePlan); err != nil {
		return err
	}
	if err := plan.RefuseUnreplaced(scalePlan.Operation, observed, s.Wanted, s.Common.Names); err != nil {
		return err
	}
	planning.ReadZones(ctx, s, observed, 1)
	change := plan.Membership{Network: s.Network, Census: observed, Operation: scalePlan.Operation, Wanted: s.Wanted, Stake: powerPerStake}
	scalePlan.Predict(change.After())
	if err := change.RefusePlan(); err != nil {
		return err
	}
	if !operation.Of(s.Common.Operation).OnlyStakes() && !observed.Units.Foreign() {
		if err := refuseCutOff(ctx, s, observed, observed.Units.After(s.Wanted)); err != nil {
			return err
		}
	}
	if err := refuseWithoutSync(ctx, s, observed); err != nil {
		return err
	}
	return examineStakes(ctx, s, observed, scalePlan)
}

// RecordMembers stores the run's desired validators in the ValidatorNetwork. running is the number of validators
// that are running now.
func RecordMembers(ctx context.Context, s *step.Session, running int) (err error) {
	if s.Network, err = s.Steady(ctx); err != nil {
		return err
	}
	// In a network that spans several Kubernetes clusters, each cluster has a copy of the ValidatorNetwork, and a
	// manual edit changes only one copy. The spec is then written even if it is unchanged: the write carries this run's
	// lock token, which makes that version the newest in all clusters.
	editedManually := s.Network.Spec.Clusters != nil && s.Network.Spec.Token != s.Held.Token()
	desired := network.MembershipOf(s.Order, s.Wanted)
	if operation.Of(s.Common.Operation).Removes() && s.Order.HasMembers() {
		// For a removal by name, first drop the names from status.members. The write below changes the spec before the
		// status. If the run died between the two, and the user then cleared the name from spec.retired, the lower
		// count would remove a different validator.
		s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
			members := roster.Members(vnet)
			vnet.Status.Members = slices.DeleteFunc(slices.Clone(members), func(name string) bool { return slices.Contains(s.Common.Names, name) })
			return len(vnet.Status.Members) < len(members)
		})
		if err != nil {
			return err
		}
	}
	switch {
	case !editedManually && network.Accepted(s.Network, desired):
		// The ValidatorNetwork already records these validators.
	case s.ByReconcile():
		s.Network, err = s.Store.SetWantedOfRepair(ctx, s.Held.Token(), desired, running)
	default:
		s.Network, err = s.Store.SetWanted(ctx, s.Held.Token(), desired)
	}
	return err
}

// checkOperators verifies the operator keys of leaving validators that are in the consensus set, but have no staking
// record. Either such a validator has just left, or its Secret holds the wrong operator key, in which case it cannot
// be unstaked.
func checkOperators(ctx context.Context, s *step.Session, observed *census.Census) error {
	var identities []chain.Identity
	for _, validator := range observed.Validators {
		if !s.Wanted.Has(validator.Ordinal) && validator.Member != nil && validator.Record.Status == chain.Unstaked {
			identities = append(identities, validator.Identity)
		}
	}
	if len(identities) == 0 {
		return nil
	}
	return s.Adapter.Check(ctx, identities)
}

// takeCensusOrRestorePods takes a census, the snapshot of the pods and the chain on which the plan is based. In two
// cases it first starts the missing pods of the validators in status.roster. The first case is a scale-up that finds
// too few pods to observe the chain. The second is a chain that halted before the reconcile step could unstake
// validators whose pods are gone.
func censusOrRestore(ctx context.Context, s *step.Session, opts planning.Options) (*census.Census, error) {
	restoreAndRetry := func() (*census.Census, error) {
		if err := recovery.RestoreMembers(ctx, s, opts.Patience); err != nil {
			return nil, err
		}
		return planning.Census(ctx, s)
	}
	observed, censusErr := planning.Census(ctx, s)
	if censusErr == nil && finishesScaleDown(s) && plan.LacksPods(s.Network, observed, s.Wanted) {
		return restoreAndRetry()
	}
	noNodeResponds := errors.Is(censusErr, census.ErrNoWitness) && fault.Is(censusErr, fault.Transient)
	if !noNodeResponds || !operation.Of(s.Common.Operation).OnlyStakes() {
		return observed, censusErr
	}
	workloads, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingPods(s.Network, workloads, s.Wanted)
	switch {
	case len(missing) == 0 || len(missing.Without(workloads.After(s.Wanted))) > 0: // a scale-up starts no more pods than requested
		return nil, censusErr
	case s.Held == nil:
		return nil, fault.New(fault.Transient, "no plan is possible while %s have no pod", strings.Join(workloads.Order.Names(missing), ", ")).
			Because("%w", censusErr).
			Hint("start them with: %s", remedy.Scale(len(s.Wanted)))
	}
	return restoreAndRetry()
}

// finishesScaleDown reports whether the reconcile step has started this run to finish a scale-down whose count is
// already recorded.
func finishesScaleDown(s *step.Session) bool {
	// A test can disable the safety check that prevents this halt. The repair is then disabled too, or it would hide
	// the halt from the test.
	if control.Disabled("scaled-away-while-joining") {
		return false
	}
	isRepair := s.Held != nil && s.ByReconcile()
	return isRepair && operation.Of(s.Common.Operation).ScalesDown() && int(s.Network.Status.Wanted) == len(s.Wanted)
}
