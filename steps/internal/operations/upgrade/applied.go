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
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// errNotApplied is wrapped in the error for an upgrade that the chain has not applied although it has passed the
// height.
var errNotApplied = errors.New("has not applied")

// confirmApplied checks that a chain which has passed the height of a governance upgrade has applied the upgrade. If
// the chain has not, there are two explanations. The nodes may have skipped the upgrade with --unsafe-skip-upgrades;
// that is stored in record.Skipped. Or they have lost their data and produced a different chain history; that is an
// error.
func confirmApplied(ctx context.Context, session *step.Session, snapshot *census.Census, record *v1alpha1.UpgradeStatus) error {
	history, ok := session.Adapter.(chain.UpgradeHistory)
	if !ok || record.Applied {
		return nil
	}
	if record.Name == "" || record.Unvoted || haltheight.OfUpgrade(session, record.Name) > 0 {
		return nil
	}
	if snapshot == nil || len(session.DataSources(snapshot)) == 0 {
		return errNoResponse
	}
	endpoint := session.DataSources(snapshot)[0].Endpoint
	if appliedHeight, err := history.AppliedUpgrade(ctx, endpoint, record.Name); err != nil || appliedHeight > 0 {
		return err
	}
	const firstBlockAfterGenesis = 2 // block 1 has the genesis time, which says nothing about its age
	heightBeforeUpgrade := max(firstBlockAfterGenesis, record.Height-census.CommitWindow)
	skipped, err := blockPredatesNodes(ctx, session, snapshot, endpoint, heightBeforeUpgrade)
	record.Skipped = skipped
	if skipped || err != nil {
		return err
	}
	return fault.New(fault.TimedOut, "the chain has passed height %d, but %w upgrade %q", record.Height, errNotApplied, record.Name)
}

// blockPredatesNodes reports whether the block at a height is older than the running process of every synced node.
// Nodes that lose their data and start a different chain history produce all its blocks after their restart. So an
// older block shows that the nodes still have the original history.
func blockPredatesNodes(ctx context.Context, session *step.Session, snapshot *census.Census, endpoint chain.Endpoint, height int64) (bool, error) {
	hashReporter, ok := session.Adapter.(chain.BlockHashReporter)
	if !ok {
		return false, nil
	}
	_, blockTime, err := hashReporter.BlockHash(ctx, endpoint, height)
	startedBeforeBlock := func(o int) bool { return workload.StartedAt(snapshot.Get(o).Pod).Before(blockTime) }
	return err == nil && !slices.ContainsFunc(snapshot.SyncedNodes(), startedBeforeBlock), err
}
