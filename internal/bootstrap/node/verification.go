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
	// confirmBlocks must be stored on new data: the second block's header confirms the app hash that
	// the node has computed for the first.
	confirmBlocks = 2
	// A node stays with new data that no block can prove once it has been level with its peers for
	// levelTime, and their last block is older than haltAge. The previous data remains set aside.
	levelTime = 10 * time.Second
	haltAge   = 90 * time.Second
)

// verification follows a node until its chain data is proven to work. It then deletes the previous
// data that a resync has set aside.
type verification struct {
	volume *resync.Volume
	id     string // of the request
	// patience bounds the time without a new block while the peers are ahead.
	patience time.Duration

	first, height      int64
	advanced, reported time.Time
	confirmed          bool
	// hasNextBlocks is true if the peers are known to have every block after the new data.
	hasNextBlocks bool
}

// afterOptionalSync lets the blocks after a sibling's snapshot prove it, so that the proof delays no scale-up.
func (y *verification) afterOptionalSync(firstBlock int64) {
	y.first, y.hasNextBlocks = firstBlock, true
}

// observe returns an error if the volume has unproven data that does not work.
func (y *verification) observe(s sample, seen symptoms) error {
	if s.own != nil && s.own.Height > y.height {
		if y.first == 0 {
			y.first = s.own.Height
		}
		y.height, y.advanced = s.own.Height, s.at
	}
	level := s.own != nil && y.height > 0 && !s.own.CatchingUp && s.head-y.height <= syncedLag
	switch {
	case y.volume.Verifying() && seen.consensusFailed && blamesData(seen):
		return fault.New(fault.Refused, "consensus has failed on the new data: %s", seen.cause).Hint("use another snapshot")
	case (level || y.hasNextBlocks) && y.height >= y.first+confirmBlocks:
		y.confirmed = true
		return y.volume.Accept()
	case !y.volume.Verifying() || s.own == nil:
	case level && s.head <= y.height && s.at.Sub(y.advanced) > levelTime && s.at.Sub(s.own.BlockTime) > haltAge:
		return y.volume.Accept()
	case y.height > 0 && s.head-y.height > maxLag && s.at.Sub(y.advanced) > y.patience && !seen.migrating:
		return fault.New(fault.Refused, "the node has not advanced from height %d of the new data for %s, and its peers are at height %d", y.height, y.patience, s.head).
			Hint("use a newer snapshot, or add a peer that has block %d", y.height+1)
	}
	return nil
}

// report logs the progress of the request, or repeats its result: a step reads only the end of a
// long log. requested reports whether a step may still wait for that.
func (y *verification) report(now time.Time, requested func() bool) {
	if y.id == "" || now.Sub(y.reported) < resync.ReportEvery {
		return
	}
	y.reported = now
	if end, finished := y.volume.Result(y.id); finished && requested() {
		y.volume.Report(end)
	} else if y.volume.Verifying() {
		y.volume.Report(nodeapi.Sync{ID: y.id, Phase: nodeapi.Verifying, Detail: "waiting for the node to execute new blocks"})
	}
}

// blamesData reports whether chain data can be the cause of a failure with these symptoms.
func blamesData(seen symptoms) bool {
	return seen.kind != nodelog.SignerMissing && seen.kind != nodelog.HaltReached && seen.kind != nodelog.UpgradeNeeded
}

// verifyData passes a sample to the verification, and deletes the previous data after the proof.
func (m *monitor) verifyData(s sample, seen symptoms) error {
	y := m.verifying
	if y == nil {
		return nil
	}
	confirmed := y.confirmed
	if err := y.observe(s, seen); err != nil {
		return err
	}
	m.unverified.Store(y.volume.Revertible())
	y.report(s.at, func() bool { return m.trial.c.readRequest(quiet).ID == y.id })
	if y.confirmed && !confirmed {
		if err := y.volume.Discard(); err != nil { // the next start tries again
			m.log.Warn("failed to delete the previous chain data", "error", err)
		}
	}
	return nil
}

// revert returns to the previous data if the daemon has failed on the new data of a request. It
// returns nil if it has not. The container then ends, so that the next log begins with the result.
func (m *monitor) revert(ctx context.Context, e exit) error {
	y, cause := m.verifying, m.failure
	if y == nil || !y.volume.Revertible() || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed
	}
	if cause == nil && e.code != 0 && !e.signaled && m.stall == "" && blamesData(m.output.symptoms()) {
		cause = fault.New(fault.Refused, "the node failed on the new data: %s", e).Hint("use another snapshot")
	}
	if cause == nil {
		return nil
	}
	if deleted, err := y.volume.MakeRoom(cause); deleted || err != nil {
		return errors.Join(err, fault.New(fault.Transient, "the volume is full, so the previous data is deleted and the node starts again: %s", cause.Error()))
	}
	if err := y.volume.Refuse(y.id, cause); err != nil {
		return fmt.Errorf("return to the previous chain data: %w", err)
	}
	// The cause is not wrapped: it describes data that the volume does not have any more.
	return fault.New(fault.Transient, "the node starts again on its previous chain data: %s", cause.Error())
}
