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

// errNotApplied is wrapped in the error for an upgrade that the chain has not applied although it has passed the
// height.
var errNotApplied = errors.New("has not applied")

// confirmApplied checks that a chain which has passed the height of a governance upgrade has applied it. If it has
// not, the nodes have either skipped the upgrade with --unsafe-skip-upgrades, which is recorded in r, or have
// started a different chain history, which is an error.
func confirmApplied(ctx context.Context, s *step.Session, c *census.Census, r *v1alpha1.UpgradeStatus) error {
	upgrades, ok := s.Adapter.(chain.UpgradeHistory)
	if !ok || r.Applied {
		return nil
	}
	if r.Name == "" || r.Unvoted || haltHeightOf(s, r.Name) > 0 {
		return nil
	}
	if c == nil || len(s.Sources(c)) == 0 {
		return errNoResponse
	}
	e := s.Sources(c)[0].Endpoint
	if at, err := upgrades.AppliedUpgrade(ctx, e, r.Name); err != nil || at > 0 {
		return err
	}
	skipped, err := predatesNodes(ctx, s, c, e, max(2, r.Height-census.Window))
	r.Skipped = skipped
	if skipped || err != nil {
		return err
	}
	return fault.New(fault.TimedOut, "the chain has passed height %d, but %w upgrade %q", r.Height, errNotApplied, r.Name)
}

// predatesNodes reports whether a block is older than the processes of all synced nodes. If so, those nodes cannot
// have produced it as part of a different chain history.
func predatesNodes(ctx context.Context, s *step.Session, c *census.Census, e chain.Endpoint, height int64) (bool, error) {
	historian, ok := s.Adapter.(chain.Historian)
	if !ok {
		return false, nil
	}
	_, at, err := historian.BlockHash(ctx, e, height)
	return err == nil && !slices.ContainsFunc(c.Observers(), func(o int) bool { return workload.Started(c.Get(o).Pod).Before(at) }), err
}
