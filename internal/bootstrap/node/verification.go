package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// A resync replaces a node's chain data, and keeps the previous data on the volume. This file checks that the node can
// execute blocks on the new data. If the node can, the previous data is deleted. If the node fails, the previous data
// is restored.

const (
	// blocksToConfirmData is how many blocks the node must commit on new data. The second block's header confirms the app
	// hash that the node has computed for the first.
	confirmBlocks = 2
	// On a halted chain no block can prove new data. The node accepts the data once it has been at its peers'
	// height for minSyncedTime, and the last block is older than minHaltAge. The previous data is not deleted then.
	minSyncedTime = 10 * time.Second
	haltAge       = 90 * time.Second
)

// verification tracks a node after a resync, until the new chain data is proven to work. The previous data, which
// the resync has moved aside, can then be deleted.
type verification struct {
	volume *resync.Volume
	id     string // ID of the resync request; empty without a request
	// stallTimeout limits the time without a new block while the peers are ahead.
	stallTimeout time.Duration

	first, height int64     // the node's first and latest height on the new data
	advanced      time.Time // when latestHeight last increased
	reported      time.Time // when the progress was last logged
	confirmed     bool      // new blocks have proven the data
	// hasNextBlocks is true if the peers are known to have every block after the new data.
	hasNextBlocks bool
}

// startAtSnapshot makes the blocks right after a snapshot count as proof, even while the node is still catching up. It
// is used if the node has chosen a state sync only to save time. Waiting until the node is in sync would then delay a
// scale-up.
func (v *verification) afterOptionalSync(firstBlock int64) {
	v.first, v.hasNextBlocks = firstBlock, true
}

// checkProgress evaluates one poll of the node. It accepts the new data once that data is proven to work, and returns
// an error if the data does not work.
func (v *verification) observe(current sample, logged symptoms) error {
	if current.own != nil && current.own.Height > v.height {
		if v.first == 0 {
			v.first = current.own.Height
		}
		v.height, v.advanced = current.own.Height, current.at
	}
	running := current.own != nil && v.height > 0
	inSync := running && !current.own.CatchingUp && current.head-v.height <= syncedLag
	noRecentBlock := inSync && current.at.Sub(v.advanced) > minSyncedTime && current.at.Sub(current.own.BlockTime) > haltAge
	farBehind := v.height > 0 && current.head-v.height > maxLag
	switch {
	case v.volume.Verifying() && logged.consensusFailed && blamesData(logged):
		return fault.New(fault.Refused, "consensus has failed on the new data: %s", logged.cause).Hint("use another snapshot")
	case (inSync || v.hasNextBlocks) && v.height >= v.first+confirmBlocks:
		v.confirmed = true
		return v.volume.Accept()
	case !v.volume.Verifying() || current.own == nil:
		return nil
	case noRecentBlock && current.head <= v.height: // the chain is halted
		return v.volume.Accept()
	case farBehind && current.at.Sub(v.advanced) > v.stallTimeout && !logged.migrating:
		return fault.New(fault.Refused, "the node has not advanced from height %d of the new data for %s, and its peers are at height %d",
			v.height, v.stallTimeout, current.head).
			Hint("use a newer snapshot, or add a peer that has block %d", v.height+1)
	}
	return nil
}

// report logs the progress of the resync request. It repeats the result of a finished request, because Rollcall reads
// only the end of a long log. stillRequested reports whether the request is still in the ConfigMap, which means that
// Rollcall may be waiting for the result.
func (v *verification) report(now time.Time, stillRequested func() bool) {
	if v.id == "" || now.Sub(v.reported) < resync.ReportEvery {
		return
	}
	v.reported = now
	if result, finished := v.volume.Result(v.id); finished && stillRequested() {
		v.volume.Report(result)
	} else if v.volume.Verifying() {
		v.volume.Report(nodeapi.Sync{ID: v.id, Phase: nodeapi.Verifying, Detail: "waiting for the node to execute new blocks"})
	}
}

// mayBeCausedByData reports whether chain data can be the cause of a failure with these symptoms.
func blamesData(logged symptoms) bool {
	return logged.kind != nodelog.SignerMissing && logged.kind != nodelog.HaltReached && logged.kind != nodelog.UpgradeNeeded
}

// verifyData passes a sample to the verification, and deletes the previous data after the proof.
func (m *monitor) verifyData(current sample, logged symptoms) error {
	v := m.verifying
	if v == nil {
		return nil
	}
	wasConfirmed := v.confirmed
	if err := v.observe(current, logged); err != nil {
		return err
	}
	m.unverified.Store(v.volume.Revertible())
	v.report(current.at, func() bool { return m.trial.config.readRequest(quiet).ID == v.id })
	if v.confirmed && !wasConfirmed {
		if err := v.volume.Discard(); err != nil { // the next start tries again
			m.log.Warn("failed to delete the previous chain data", "error", err)
		}
	}
	return nil
}

// rollBackFailedResync rolls back to the previous data if the chain binary has failed on the new data of a resync. It then returns an
// error to end the container, so that the log of the next container begins with the result of the resync. It returns
// nil if there is nothing to roll back.
func (m *monitor) revert(ctx context.Context, exit exitStatus) error {
	v, cause := m.verifying, m.failure
	if v == nil || !v.volume.Revertible() || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed
	}
	crashed := exit.code != 0 && !exit.signaled && m.stall == ""
	if cause == nil && crashed && blamesData(m.output.symptoms()) {
		cause = fault.New(fault.Refused, "the node failed on the new data: %s", exit).Hint("use another snapshot")
	}
	if cause == nil {
		return nil
	}
	if deleted, err := v.volume.MakeRoom(cause); deleted || err != nil {
		return errors.Join(err, fault.New(fault.Transient,
			"the volume is full, so the previous data is deleted and the node starts again: %s", cause.Error()))
	}
	if err := v.volume.Refuse(v.id, cause); err != nil {
		return fmt.Errorf("return to the previous chain data: %w", err)
	}
	// The cause is not wrapped: it describes data that the volume does not have any more.
	return fault.New(fault.Transient, "the node starts again on its previous chain data: %s", cause.Error())
}
