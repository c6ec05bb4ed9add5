package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
)

// Restarts describes the restarts of an upgrade or a recovery for package restartcheck. bases is the result of
// Bases. The scheduling check is skipped, because deleting the pod of a halted node loses nothing.
func Restarts(
	s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, bases map[string]string,
) (all []restartcheck.Restart) {
	wanted := s.WantedNodes()
	for _, o := range ordinals {
		unit := u.Each[o]
		r := restartcheck.Restart{
			Ordinal: o, Revision: cmp.Or(bases[unit.Template], unit.Template), Image: image, Edits: image != "" && unit.Image != image,
			Skip: []restartcheck.Name{restartcheck.Scheduling, restartcheck.Rollback, restartcheck.Digests},
		}
		if !wanted.Has(o) && !roster.IsFollower(o) { // the keys of a removed validator may have been destroyed
			r.Skip = append(r.Skip, restartcheck.References)
		}
		all = append(all, r)
	}
	return all
}

// cannotStart reports whether a revision refers to an object that is gone. A halted node then gets the
// pending template in its place.
func cannotStart(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, revision string) (bool, error) {
	r, err := s.Checks(u).Check(ctx, restartcheck.References, restartcheck.Restart{Ordinal: ordinal, Revision: revision})
	return r.Verdict == restartcheck.Refused && !control.Disabled("pruned-reference"), err
}

// refuseHalted returns why the pod of a halted node must stay: its data would be lost, or its Kubernetes operator
// would revert the image. Any other problem can still be fixed after the deletion.
func refuseHalted(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, image string) error {
	r := Restarts(s, u, roster.Ordinals{ordinal}, image, nil)[0]
	r.Skip = append(r.Skip, restartcheck.References, restartcheck.Admission)
	err := s.Checks(u).Refuse(ctx, r)
	if err == nil {
		return nil
	}
	// The upgrade may revert the pending template, so the revision that it would use instead decides.
	r.Revision = rollout.Of(s.Network, u).Withheld(ordinal, image)
	if r.Revision != "" {
		err = s.Checks(u).Refuse(ctx, r)
	}
	return err
}

// refuseAllHalted refuses an upgrade at its height if it may replace no pod at all.
func refuseAllHalted(ctx context.Context, s *step.Session, u *workload.Units, p *plan.Plan) (first error) {
	if p.Takes != "" || p.Rolling.Upgrade.Itself {
		return nil
	}
	for _, change := range p.Changes {
		o, image := change.Ordinal, p.Rolling.Upgrade.Requested
		// A Subject without a Plan gets only the checks that still apply on a halted chain.
		subject := admission.Subject{
			Session: s, Ordinal: o, Purpose: admission.Upgrade, Action: admission.Replace,
			Units: u, Revision: cmp.Or(rollout.Of(s.Network, u).Withheld(o, image), u.Each[o].Template),
		}
		err := cmp.Or(refuseHalted(ctx, s, u, o, image), admission.Refuse(ctx, subject))
		if !fault.Is(err, fault.Refused) {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}
