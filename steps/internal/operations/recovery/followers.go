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

// followersToRestart returns the followers (non-validator nodes, such as sentries) that a recovery restarts together
// with the validators. It also returns a warning for each follower that is left out, or whose key has voting power.
func recoveredFollowers(
	ctx context.Context, session *step.Session, units *workload.Units, image string,
) (restartable roster.Ordinals, warnings []remedy.Advice) {
	nodes, failures := session.Nodes(ctx, plan.RunningFollowers(units))
	for _, ordinal := range units.Order.Followers() {
		err := failures[ordinal] // a fault.Config means that the node belongs to another chain
		if !fault.Is(err, fault.Config) {
			err = refuseFollower(ctx, session, units, ordinal, image)
		}
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			warnings = append(warnings, remedy.New("%s is left behind: %s", units.Order.Title(ordinal), step.Advice(err)))
			continue
		}
		restartable = append(restartable, ordinal)
		if nodes[ordinal].VotingPower > 0 { // the chain may need its votes
			warnings = append(warnings, remedy.Text(units.Order.Title(ordinal)+" is restarted, although its key is in the consensus set"))
		}
	}
	return restartable, warnings
}

// checkFollowerRestartable returns an error if a follower cannot be restarted with the image.
func refuseFollower(ctx context.Context, session *step.Session, units *workload.Units, ordinal int, image string) error {
	unit, pendingWork, nodes := units.Each[ordinal], network.Transition(session.Network, ordinal), roster.Ordinals{ordinal}
	switch reason := cmp.Or(unit.Lacks, plan.LeftBehind(session.Network, units, ordinal, cmp.Or(image, unit.Image))); {
	case reason != "":
		return fault.New(fault.Refused, "%s", reason)
	case transition.Of(pendingWork).ReplacesData:
		return fault.New(fault.Refused, "its resync is unfinished")
	}
	bases := map[string]string{unit.Template: rollout.Of(session.Network, units).Withheld(ordinal, image)}
	return cmp.Or(restartcheck.Unreachable(unit.Pod, session.Now()), plan.RefuseRecovery(session.Network, units, nodes, image),
		session.Checks(units).Refuse(ctx, upgrade.Restarts(session, units, nodes, image, bases)...))
}

// verifyOrMarkStalled waits until the restarted nodes work. A node that does not work is marked in the status as
// stalled, which means that it needs a user. The validators are verified first, so that a failed follower does not end
// the wait for their signatures.
func (r *recovery) proveOrStall(ctx context.Context, batch roster.Ordinals) error {
	validators := roster.WithoutFollowers(batch)
	followers := batch.Without(validators)
	if len(validators) > 0 {
		err := r.proveGroup(ctx, validators)
		isStalled := func(ordinal int) bool { return r.Pending(ordinal) != nil && r.Pending(ordinal).Stalled != "" }
		if slices.ContainsFunc(validators, isStalled) && len(followers) > 0 {
			return r.Stall(ctx, followers, err) // the periodic reconciliation checks each follower once the chain runs
		}
		if err != nil {
			return err
		}
	}
	var failure error
	for _, ordinal := range followers {
		err := r.proveGroup(ctx, roster.Ordinals{ordinal})
		if err != nil && !fault.Is(err, fault.TimedOut) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}
