package recovery

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// recoveredFollowers returns the followers (nodes without a validator, such as sentries) that restart together with
// the validators. It also returns a warning for each follower that is left out, or whose key has voting power.
func recoveredFollowers(
	ctx context.Context, s *step.Session, u *workload.Units, image string,
) (fit roster.Ordinals, warnings []remedy.Advice) {
	nodes, failures := s.Nodes(ctx, plan.RunningFollowers(u))
	for _, o := range u.Order.Followers() {
		err := failures[o] // a fault.Config means that the node belongs to another chain
		if !fault.Is(err, fault.Config) {
			err = refuseFollower(ctx, s, u, o, image)
		}
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			warnings = append(warnings, remedy.New("%s is left behind: %s", u.Order.Title(o), step.Advice(err)))
			continue
		}
		fit = append(fit, o)
		if nodes[o].VotingPower > 0 { // the chain may need its votes
			warnings = append(warnings, remedy.Text(u.Order.Title(o)+" is restarted, although its key is in the consensus set"))
		}
	}
	return fit, warnings
}

// refuseFollower returns why a follower cannot be restarted with the image, or nil if it can.
func refuseFollower(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, image string) error {
	unit, t, nodes := u.Each[ordinal], network.Transition(s.Network, ordinal), roster.Ordinals{ordinal}
	switch why := cmp.Or(unit.Lacks, plan.LeftBehind(s.Network, u, ordinal, cmp.Or(image, unit.Image))); {
	case why != "":
		return fault.New(fault.Refused, "%s", why)
	case transition.Of(t).ReplacesData:
		return fault.New(fault.Refused, "its resync is unfinished")
	}
	bases := map[string]string{unit.Template: rollout.Of(s.Network, u).Withheld(ordinal, image)}
	return cmp.Or(restartcheck.Unreachable(unit.Pod, s.Now()), plan.RefuseRecovery(s.Network, u, nodes, image),
		s.Checks(u).Refuse(ctx, upgrade.Restarts(s, u, nodes, image, bases)...))
}

// proveOrStall waits until the restarted nodes work, and marks the recovery of the others as stalled. It checks the
// validators first, so that a failed follower does not end the wait for their signatures.
func (r *recovery) proveOrStall(ctx context.Context, batch roster.Ordinals) error {
	validators := roster.WithoutFollowers(batch)
	followers := batch.Without(validators)
	if len(validators) > 0 {
		err := r.proveGroup(ctx, validators)
		stalled := func(o int) bool { return r.Pending(o) != nil && r.Pending(o).Stalled != "" }
		if slices.ContainsFunc(validators, stalled) && len(followers) > 0 {
			return r.Stall(ctx, followers, err) // reconcile checks each follower once the chain runs
		}
		if err != nil {
			return err
		}
	}
	var failure error
	for _, o := range followers {
		err := r.proveGroup(ctx, roster.Ordinals{o})
		if err != nil && !fault.Is(err, fault.TimedOut) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}
