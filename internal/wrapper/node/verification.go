package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// A resync replaces a node's chain data, and keeps the previous data on the volume. This file checks that the node can
// execute blocks on the new data. If the node can, the previous data is deleted. If the node fails, the previous data
// is restored.

const (
	// blocksToConfirmData is how many blocks the node must commit on new data. The second block's header confirms the app
	// hash that the node has computed for the first.
	blocksToConfirmData = 2
	// A halted chain has no new blocks that could show that the new data works. The data is then accepted once the node
	// has been at its peers' height for minSyncedTime, and the last block is older than minHaltAge. The previous data
	// is still kept until the node has executed new blocks.
	minSyncedTime = 10 * time.Second
	minHaltAge    = 90 * time.Second
)

// verification tracks a node after a resync, until the new chain data is proven to work. The previous data, which
// the resync has moved aside, can then be deleted.
type verification struct {
	volume    *resync.Volume
	requestID string // ID of the resync request; empty without a request
	// stallTimeout limits the time without a new block while the peers are ahead.
	stallTimeout time.Duration

	firstHeight, latestHeight int64     // the node's first and latest height on the new data
	advancedAt                time.Time // when latestHeight last increased
	reportedAt                time.Time // when the progress was last logged
	confirmed                 bool      // new blocks have proven the data
	// hasNextBlocks is true if the peers are known to have every block after the new data.
	hasNextBlocks bool
}

// startAtSnapshot lets the first blocks after a state sync snapshot confirm the new data, even while the node is still
// catching up. Normally the node must also be in sync. That rule is dropped if the node has chosen a state sync only to
// save time, because the wait would delay a scale-up.
func (v *verification) startAtSnapshot(firstBlock int64) {
	v.firstHeight, v.hasNextBlocks = firstBlock, true
}

// checkProgress evaluates one poll of the node. It accepts the new data once that data is proven to work, and returns
// an error if the data does not work.
func (v *verification) checkProgress(current sample, logged symptoms) error {
	if current.status != nil && current.status.Height > v.latestHeight {
		if v.firstHeight == 0 {
			v.firstHeight = current.status.Height
		}
		v.latestHeight, v.advancedAt = current.status.Height, current.takenAt
	}
	running := current.status != nil && v.latestHeight > 0
	inSync := running && !current.status.CatchingUp && current.peerHeight-v.latestHeight <= maxInSyncLag
	noRecentBlock := inSync && current.takenAt.Sub(v.advancedAt) > minSyncedTime && current.takenAt.Sub(current.status.BlockTime) > minHaltAge
	farBehind := v.latestHeight > 0 && current.peerHeight-v.latestHeight > maxReadyLag
	switch {
	case v.volume.HasUnverifiedData() && logged.consensusFailed && mayBeCausedByData(logged):
		return fault.New(fault.Refused, "consensus has failed on the new data: %s", logged.cause).WithAdvice("use another snapshot")
	case (inSync || v.hasNextBlocks) && v.latestHeight >= v.firstHeight+blocksToConfirmData:
		v.confirmed = true
		return v.volume.AcceptNewData()
	case !v.volume.HasUnverifiedData() || current.status == nil:
		return nil
	case noRecentBlock && current.peerHeight <= v.latestHeight: // the chain is halted
		return v.volume.AcceptNewData()
	case farBehind && current.takenAt.Sub(v.advancedAt) > v.stallTimeout && !logged.migrating:
		return fault.New(fault.Refused, "the node has not advanced from height %d of the new data for %s, and its peers are at height %d",
			v.latestHeight, v.stallTimeout, current.peerHeight).
			WithAdvice("use a newer snapshot, or add a peer that has block %d", v.latestHeight+1)
	}
	return nil
}

// report logs the progress of the resync request. It repeats the result of a finished request, because Rollcall reads
// only the end of a long log. stillRequested reports whether the request is still in the ConfigMap, which means that
// Rollcall may be waiting for the result.
func (v *verification) report(now time.Time, stillRequested func() bool) {
	if v.requestID == "" || now.Sub(v.reportedAt) < resync.ReportInterval {
		return
	}
	v.reportedAt = now
	if result, finished := v.volume.Result(v.requestID); finished && stillRequested() {
		v.volume.LogStatus(result)
	} else if v.volume.HasUnverifiedData() {
		v.volume.LogStatus(nodeapi.ResyncStatus{ID: v.requestID, Phase: nodeapi.Verifying, Detail: "waiting for the node to execute new blocks"})
	}
}

// mayBeCausedByData reports whether chain data can be the cause of a failure with these symptoms.
func mayBeCausedByData(logged symptoms) bool {
	return logged.kind != nodelog.SignerMissing && logged.kind != nodelog.HaltReached && logged.kind != nodelog.UpgradeNeeded
}

// verifyData passes one poll of the node to m.verification. It deletes the previous chain data once new blocks have
// shown that the new data works.
func (m *monitor) verifyData(current sample, logged symptoms) error {
	v := m.verification
	if v == nil {
		return nil
	}
	wasConfirmed := v.confirmed
	if err := v.checkProgress(current, logged); err != nil {
		return err
	}
	m.dataUnverified.Store(v.volume.CanRollBack())
	v.report(current.takenAt, func() bool { return m.settings.config.readResyncRequest(discardLogger).ID == v.requestID })
	if v.confirmed && !wasConfirmed {
		if err := v.volume.DeletePreviousData(); err != nil { // the next start tries again
			m.log.Warn("failed to delete the previous chain data", "error", err)
		}
	}
	return nil
}

// rollBackFailedResync rolls back to the previous data if the chain binary has failed on the new data of a resync. It then returns an
// error to end the container, so that the log of the next container begins with the result of the resync. It returns
// nil if there is nothing to roll back.
func (m *monitor) rollBackFailedResync(ctx context.Context, exit exitStatus) error {
	v, cause := m.verification, m.failure
	if v == nil || !v.volume.CanRollBack() || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed
	}
	crashed := exit.code != 0 && !exit.signaled && m.stallReason == ""
	if cause == nil && crashed && mayBeCausedByData(m.output.symptoms()) {
		cause = fault.New(fault.Refused, "the node failed on the new data: %s", exit).WithAdvice("use another snapshot")
	}
	if cause == nil {
		return nil
	}
	if deleted, err := v.volume.DeletePreviousDataIfFull(cause); deleted || err != nil {
		return errors.Join(err, fault.New(fault.Transient,
			"the volume is full, so the previous data is deleted and the node starts again: %s", cause.Error()))
	}
	if err := v.volume.FailRequest(v.requestID, cause); err != nil {
		return fmt.Errorf("return to the previous chain data: %w", err)
	}
	// Only the text of cause is kept. Its fault code and advice concern the new data, which the rollback has deleted.
	return fault.New(fault.Transient, "the node starts again on its previous chain data: %s", cause.Error())
}
