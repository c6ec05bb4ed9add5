package upgrade

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// errNotApplied is in the error of an upgrade that the chain does not know after its height.
var errNotApplied = errors.New("has not applied")

// confirmApplied asks a chain that has passed the height of a voted upgrade whether it has applied that
// upgrade. Otherwise its nodes have skipped it with --unsafe-skip-upgrades, or have begun another history.
func confirmApplied(ctx context.Context, s *step.Session, c *census.Census, r *v1alpha1.UpgradeStatus) error {
	upgrades, ok := s.Adapter.(chain.UpgradeHistory)
	if !ok || r.Applied || r.Name == "" || r.Unvoted || haltHeightOf(s, r.Name) > 0 {
		return nil
	}
	if c == nil || len(s.Sources(c)) == 0 {
		return errNoAnswer
	}
	e := s.Sources(c)[0].Endpoint
	if at, err := upgrades.AppliedUpgrade(ctx, e, r.Name); err != nil || at > 0 {
		return err
	}
	skipped, err := predatesNodes(ctx, s, c, e, max(2, r.Height-census.Window))
	if r.Skipped = skipped; skipped || err != nil {
		return err
	}
	return fault.New(fault.TimedOut, "the chain has passed height %d, but %w upgrade %q", r.Height, errNotApplied, r.Name)
}

// predatesNodes reports whether a block is older than the processes of the synced nodes, which
// therefore cannot have produced it in another history.
func predatesNodes(ctx context.Context, s *step.Session, c *census.Census, e chain.Endpoint, height int64) (bool, error) {
	historian, ok := s.Adapter.(chain.Historian)
	if !ok {
		return false, nil
	}
	_, at, err := historian.BlockHash(ctx, e, height)
	return err == nil && !slices.ContainsFunc(c.Observers(), func(o int) bool { return workload.Started(c.Get(o).Pod).Before(at) }), err
}
