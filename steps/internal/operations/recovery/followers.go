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

// recoveredFollowers returns the followers that restart with the validators, and warnings for the others and for stakes.
func recoveredFollowers(ctx context.Context, s *step.Session, u *workload.Units, image string) (fit roster.Ordinals, warnings []remedy.Advice) {
	nodes, failures := s.Nodes(ctx, plan.RunningFollowers(u))
	for _, o := range u.Order.Followers() {
		err := failures[o] // a node of another chain
		if !fault.Is(err, fault.Config) {
			err = refuseFollower(ctx, s, u, o, image)
		}
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			warnings = append(warnings, remedy.New("%s is left behind: %s", u.Order.Title(o), step.Advice(err)))
		} else if fit = append(fit, o); nodes[o].VotingPower > 0 { // the chain may need it
			warnings = append(warnings, remedy.Text(u.Order.Title(o)+" is restarted, although its key is in the consensus set"))
		}
	}
	return fit, warnings
}

func refuseFollower(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, image string) error {
	unit, t, one := u.Each[ordinal], network.Transition(s.Network, ordinal), roster.Ordinals{ordinal}
	switch why := cmp.Or(unit.Lacks, plan.LeftBehind(s.Network, u, ordinal, cmp.Or(image, unit.Image))); {
	case why != "":
		return fault.New(fault.Refused, "%s", why)
	case transition.Of(t).ReplacesData:
		return fault.New(fault.Refused, "its resync is unfinished")
	}
	bases := map[string]string{unit.Template: rollout.Of(s.Network, u).Withheld(ordinal, image)}
	return cmp.Or(restartcheck.Unreachable(unit.Pod, s.Now()), plan.RefuseRecovery(s.Network, u, one, image),
		s.Checks(u).Refuse(ctx, upgrade.Restarts(s, u, one, image, bases)...))
}

// proveOrStall proves the validators first, so that a failed follower does not end their proof.
func (r *recovery) proveOrStall(ctx context.Context, batch roster.Ordinals) error {
	validators := roster.WithoutFollowers(batch)
	followers := batch.Without(validators)
	if len(validators) > 0 {
		err := r.proveGroup(ctx, validators)
		if slices.ContainsFunc(validators, func(o int) bool { return r.Pending(o) != nil && r.Pending(o).Stalled != "" }) && len(followers) > 0 {
			return r.Stall(ctx, followers, err) // reconcile proves each once the chain runs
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
