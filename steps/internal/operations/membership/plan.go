// Package membership checks and plans the operations that change the set of validators: scale-up, scale-down, remove
// and replace. It also starts and stops their pods. The steps stake and unstake send the transactions.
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

// Plan plans an operation that changes the members: scale-up, scale-down, remove or replace.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, abandonDelegations bool) (step.Result, error) {
	power, err := s.Adapter.Power(s.Network.Spec.Stake.Amount)
	if err != nil {
		return step.Result{}, err
	}
	c, err := censusOrRestore(ctx, s, opts)
	if err != nil {
		return step.Result{}, err
	}
	res, err := planFromCensus(ctx, s, c, opts, power, abandonDelegations)
	if err != nil && s.Held != nil {
		// The step load-keys has added the new validators to status.roster. They will not join now, so remove them.
		forget := func(n *v1alpha1.ValidatorNetwork) bool { return network.Forget(n, c) }
		if _, err := s.Store.UpdateStatus(ctx, s.Held.Token(), forget); err != nil {
			s.Log.Warn("cannot remove the validators that did not join from the roster", "error", err)
		}
	}
	return res, err
}

// planFromCensus builds and checks the plan from a census, which is a snapshot of the pods, the nodes and the chain. It
// records the plan unless this is a dry run, which holds no lock.
func planFromCensus(
	ctx context.Context, s *step.Session, c *census.Census, opts planning.Options, power int64, abandonDelegations bool,
) (step.Result, error) {
	if err := plan.CheckFirstPlan(c, s.Order, s.Wanted, s.Common.Wanted > 0); err != nil {
		return step.Result{}, err
	}
	if err := plan.RefuseStakedOperators(c, s.Wanted); err != nil {
		return step.Result{}, err
	}
	if err := plan.RefuseBesideJailed(s.Network, c, s.Common.Operation, s.Wanted, s.Common.Names); err != nil {
		return step.Result{}, err
	}
	if err := checkOperators(ctx, s, c); err != nil {
		return step.Result{}, err
	}
	if !operation.Of(s.Common.Operation).OnlyStakes() {
		if err := s.ReadSuccessors(ctx, c, plan.Leaving(c, s.Wanted)); err != nil {
			return step.Result{}, err
		}
	}
	p, err := plan.Make(s.Network, c, string(s.Common.Operation), s.Wanted, power)
	if err == nil {
		err = admit(ctx, s, c, p, power)
	}
	if err == nil {
		err = preview(ctx, s, c, p, opts.Patience)
	}
	if err != nil {
		return step.Result{}, err
	}
	res, err := planning.Show(s, p)
	if err == nil && !operation.Of(s.Common.Operation).OnlyStakes() { // after the plan, which shows the delegations
		err = plan.ProtectDelegations(s.Network, c, s.Wanted, abandonDelegations)
	}
	if err == nil { // before the members are recorded: a refused operation must change nothing
		err = mayChangePods(ctx, s, c.Units, p)
	}
	if err != nil || s.Held == nil {
		return res, err
	}
	if err := RecordMembers(ctx, s, c.Running()); err != nil {
		return step.Result{}, err
	}
	if !p.Empty() {
		if err := planning.Record(ctx, s, p); err != nil {
			return step.Result{}, err
		}
		s.Event(ctx, network.Normal, "Planned", res.Message)
	}
	return res, nil
}

// mayChangePods checks that the run may start and stop the pods of a plan.
func mayChangePods(ctx context.Context, s *step.Session, u *workload.Units, p *plan.Plan) error {
	if len(p.Added)+len(p.Removed) == 0 {
		return nil
	}
	if err := workload.RefuseOwned(u.Set); err != nil || !s.HasRunAccount() {
		return err
	}
	pods := u.After(s.Wanted)
	if len(p.Added) > 0 { // leaving pods are stopped later
		pods = pods.And(u.Asked())
	}
	return s.Workload.MayRun(ctx, pods)
}

// admit makes the checks of a plan other than the quorum check, and adds their findings to the plan.
func admit(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan, power int64) error {
	if len(p.Changes) > 0 && !c.Halted() { // a halted chain must not be kept from getting its missing pods
		if _, err := upgrade.RefuseNear(ctx, s, c); err != nil {
			return err
		}
	}
	if err := staking.RefuseHalted(s, c, p); err != nil {
		return err
	}
	if err := plan.RefuseUnreplaced(p.Operation, c, s.Wanted, s.Common.Names); err != nil {
		return err
	}
	planning.ReadZones(ctx, s, c, 1)
	change := plan.Membership{Network: s.Network, Census: c, Operation: p.Operation, Wanted: s.Wanted, Stake: power}
	p.Predict(change.After())
	if err := change.RefusePlan(); err != nil {
		return err
	}
	if !operation.Of(s.Common.Operation).OnlyStakes() && !c.Units.Foreign() {
		if err := refuseCutOff(ctx, s, c, c.Units.After(s.Wanted)); err != nil {
			return err
		}
	}
	if err := refuseWithoutSync(ctx, s, c); err != nil {
		return err
	}
	return examineStakes(ctx, s, c, p)
}

// RecordMembers stores the run's desired validators in the ValidatorNetwork. running is the number of validators
// that are running now.
func RecordMembers(ctx context.Context, s *step.Session, running int) (err error) {
	if s.Network, err = s.Steady(ctx); err != nil {
		return err
	}
	// A manual edit changes the ValidatorNetwork in only one cluster. A write with the run's fencing token makes
	// that version the newest in all clusters.
	manual := s.Network.Spec.Clusters != nil && s.Network.Spec.Token != s.Held.Token()
	m := network.MembershipOf(s.Order, s.Wanted)
	if operation.Of(s.Common.Operation).Removes() && s.Order.HasMembers() {
		// SetWanted writes the spec before the status. If the run died between the two, and the
		// name were then cleared from spec.retired, the lower count would drop another member.
		s.Network, err = s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
			members := roster.Members(n)
			n.Status.Members = slices.DeleteFunc(slices.Clone(members), func(name string) bool { return slices.Contains(s.Common.Names, name) })
			return len(n.Status.Members) < len(members)
		})
		if err != nil {
			return err
		}
	}
	switch {
	case !manual && network.Accepted(s.Network, m):
	case s.ByReconcile():
		s.Network, err = s.Store.SetWantedOfRepair(ctx, s.Held.Token(), m, running)
	default:
		s.Network, err = s.Store.SetWanted(ctx, s.Held.Token(), m)
	}
	return err
}

// checkOperators verifies the operator keys of leaving validators that are in the consensus set, but have no staking
// record. Either such a validator has just left, or its Secret holds the wrong operator key, in which case it cannot
// be unstaked.
func checkOperators(ctx context.Context, s *step.Session, c *census.Census) error {
	var ids []chain.Identity
	for _, v := range c.Validators {
		if !s.Wanted.Has(v.Ordinal) && v.Member != nil && v.Record.Status == chain.Unstaked {
			ids = append(ids, v.Identity)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return s.Adapter.Check(ctx, ids)
}

// censusOrRestore takes the census of a scaling run. In two cases it first starts the missing pods of the validators
// in status.roster:
//   - A scale-up finds too few pods to observe the chain.
//   - The chain halted before reconcile could unstake validators whose pods are gone.
func censusOrRestore(ctx context.Context, s *step.Session, opts planning.Options) (*census.Census, error) {
	restore := func() (*census.Census, error) {
		if err := recovery.RestoreMembers(ctx, s, opts.Patience); err != nil {
			return nil, err
		}
		return planning.Census(ctx, s)
	}
	c, cause := planning.Census(ctx, s)
	if cause == nil && finishesScaleDown(s) && plan.LacksPods(s.Network, c, s.Wanted) {
		return restore()
	}
	noNodeResponds := errors.Is(cause, census.ErrNoWitness) && fault.Is(cause, fault.Transient)
	if !noNodeResponds || !operation.Of(s.Common.Operation).OnlyStakes() {
		return c, cause
	}
	u, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	missing := plan.MissingPods(s.Network, u, s.Wanted)
	switch {
	case len(missing) == 0 || len(missing.Without(u.After(s.Wanted))) > 0: // a scale-up starts no more pods than requested
		return nil, cause
	case s.Held == nil:
		return nil, fault.New(fault.Transient, "no plan is possible while %s have no pod", strings.Join(u.Order.Names(missing), ", ")).
			Because("%w", cause).
			Hint("start them with: %s", remedy.Scale(len(s.Wanted)))
	}
	return restore()
}

// finishesScaleDown reports whether this run repairs a scale-down whose count has been accepted.
func finishesScaleDown(s *step.Session) bool {
	if control.Disabled("scaled-away-while-joining") { // this repair would end the halt that the guard prevents
		return false
	}
	isRepair := s.Held != nil && s.ByReconcile()
	return isRepair && operation.Of(s.Common.Operation).ScalesDown() && int(s.Network.Status.Wanted) == len(s.Wanted)
}
