package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Restarts describes the restarts of an upgrade or a recovery for the checks. unasked is the result of
// UnaskedTemplates. Scheduling is skipped, because the pod of a halted node is of no use.
func Restarts(s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, unasked map[int]string) (all []restartcheck.Restart) {
	reverted, wanted := map[string]string{}, s.WantedNodes()
	for o, revision := range unasked {
		reverted[u.Each[o].Template] = revision
	}
	for _, o := range ordinals {
		unit := u.Each[o]
		r := restartcheck.Restart{
			Ordinal: o, Revision: cmp.Or(reverted[unit.Template], unit.Template), Edits: image != "" && unit.Image != image,
			Skip: []restartcheck.Name{restartcheck.Scheduling, restartcheck.Rollback, restartcheck.Digests},
		}
		if !wanted.Has(o) { // the keys of a retired validator may have been destroyed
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

// refuseHalted returns why the pod of a halted node must stay: its data would be lost, or its operator
// would revert the image. Any other obstacle can still be removed after the deletion.
func refuseHalted(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, image string) error {
	r := Restarts(s, u, roster.Ordinals{ordinal}, image, nil)[0]
	r.Skip = append(r.Skip, restartcheck.References)
	err := s.Checks(u).Refuse(ctx, r)
	if running := plan.RunningRevision(s.Network, u, ordinal, image); err != nil && running != "" { // the template may be reverted
		r.Revision = running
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
		err := refuseHalted(ctx, s, u, change.Ordinal, p.Rolling.Upgrade.Requested)
		if !fault.Is(err, fault.Refused) {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}
