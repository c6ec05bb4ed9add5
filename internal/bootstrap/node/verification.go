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

const (
	// confirmBlocks is how many blocks the node must commit on new data. The second block's header confirms the app
	// hash that the node has computed for the first.
	confirmBlocks = 2
	// On a halted chain no block can prove new data. The node accepts the data once it has been at its peers'
	// height for minSyncedTime, and the last block is older than haltAge. The previous data is not deleted then.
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
	advanced      time.Time // when height last increased
	reported      time.Time // when report last logged
	confirmed     bool      // new blocks have proven the data
	// hasNextBlocks is true if the peers are known to have every block after the new data.
	hasNextBlocks bool
}

// afterOptionalSync accepts the blocks right after the snapshot as proof, even while the node is catching up. The
// proof then does not delay a scale-up.
func (v *verification) afterOptionalSync(firstBlock int64) {
	v.first, v.hasNextBlocks = firstBlock, true
}

// observe returns an error if the volume has unproven data that does not work.
func (v *verification) observe(s sample, seen symptoms) error {
	if s.own != nil && s.own.Height > v.height {
		if v.first == 0 {
			v.first = s.own.Height
		}
		v.height, v.advanced = s.own.Height, s.at
	}
	running := s.own != nil && v.height > 0
	inSync := running && !s.own.CatchingUp && s.head-v.height <= syncedLag
	noRecentBlock := inSync && s.at.Sub(v.advanced) > minSyncedTime && s.at.Sub(s.own.BlockTime) > haltAge
	farBehind := v.height > 0 && s.head-v.height > maxLag
	switch {
	case v.volume.Verifying() && seen.consensusFailed && blamesData(seen):
		return fault.New(fault.Refused, "consensus has failed on the new data: %s", seen.cause).Hint("use another snapshot")
	case (inSync || v.hasNextBlocks) && v.height >= v.first+confirmBlocks:
		v.confirmed = true
		return v.volume.Accept()
	case !v.volume.Verifying() || s.own == nil:
		return nil
	case noRecentBlock && s.head <= v.height: // the chain is halted
		return v.volume.Accept()
	case farBehind && s.at.Sub(v.advanced) > v.stallTimeout && !seen.migrating:
		return fault.New(fault.Refused, "the node has not advanced from height %d of the new data for %s, and its peers are at height %d",
			v.height, v.stallTimeout, s.head).
			Hint("use a newer snapshot, or add a peer that has block %d", v.height+1)
	}
	return nil
}

// report logs the progress of the resync request. It repeats the result of a finished request, because a step reads
// only the end of a long log. requested reports whether a step may still wait for that result.
func (v *verification) report(now time.Time, requested func() bool) {
	if v.id == "" || now.Sub(v.reported) < resync.ReportEvery {
		return
	}
	v.reported = now
	if result, finished := v.volume.Result(v.id); finished && requested() {
		v.volume.Report(result)
	} else if v.volume.Verifying() {
		v.volume.Report(nodeapi.Sync{ID: v.id, Phase: nodeapi.Verifying, Detail: "waiting for the node to execute new blocks"})
	}
}

// blamesData reports whether chain data can be the cause of a failure with these symptoms.
func blamesData(seen symptoms) bool {
	return seen.kind != nodelog.SignerMissing && seen.kind != nodelog.HaltReached && seen.kind != nodelog.UpgradeNeeded
}

// verifyData passes a sample to the verification, and deletes the previous data after the proof.
func (m *monitor) verifyData(s sample, seen symptoms) error {
	v := m.verifying
	if v == nil {
		return nil
	}
	confirmed := v.confirmed
	if err := v.observe(s, seen); err != nil {
		return err
	}
	m.unverified.Store(v.volume.Revertible())
	v.report(s.at, func() bool { return m.trial.config.readRequest(quiet).ID == v.id })
	if v.confirmed && !confirmed {
		if err := v.volume.Discard(); err != nil { // the next start tries again
			m.log.Warn("failed to delete the previous chain data", "error", err)
		}
	}
	return nil
}

// revert rolls back to the previous data if the chain binary has failed on the new data of a resync. It then
// returns an error, which ends the container, so that the next container's log begins with the result. It returns
// nil if there is nothing to roll back.
func (m *monitor) revert(ctx context.Context, e exitStatus) error {
	v, cause := m.verifying, m.failure
	if v == nil || !v.volume.Revertible() || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed
	}
	crashed := e.code != 0 && !e.signaled && m.stall == ""
	if cause == nil && crashed && blamesData(m.output.symptoms()) {
		cause = fault.New(fault.Refused, "the node failed on the new data: %s", e).Hint("use another snapshot")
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
