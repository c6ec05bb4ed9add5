package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// This file implements the sync mode "fastest": an optional state sync for a node that could also replay its
// missing blocks. The snapshot comes from a sibling, which is another node of the same ValidatorNetwork. The node
// does not wait for a first snapshot, and replays the blocks if the state sync keeps failing.

const (
	// replayPerBlock is how long a node with few resources takes to download and execute an empty block.
	replayPerBlock = 12 * time.Millisecond
	// stateSyncOverhead is what any state sync adds to a start. CometBFT searches for snapshots for 5 seconds.
	stateSyncOverhead = 6 * time.Second
	// restorePerMiB is a cautious estimate of the time to import a MiB of compressed chunks.
	restorePerMiB = time.Second
	// minStateSyncTime lets a state sync search for snapshots several times before the node abandons it.
	minStateSyncTime = 30 * time.Second
	// maxSyncAttempts limits a pod's attempts. An attempt fails if a sibling that verifies the snapshot restarts.
	maxSyncAttempts = 3
	// minBlockAgeForStateSync is how old the last block must be before the node considers a state sync. An ordinary restart
	// therefore sends no requests to the siblings.
	minBlockAgeForStateSync = 10 * time.Second
)

// prefersFastestSync reports whether the settings ConfigMap selects the sync mode "fastest". An invalid value is only
// logged, because it must not keep a validator from starting.
func (c Config) prefersFastestSync(log *slog.Logger) bool {
	raw, err := textfile.ReadFile(filepath.Join(c.SettingsDir, nodeapi.SyncModeEntry), 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	mode := strings.ToLower(strings.TrimSpace(string(raw)))
	if err == nil && mode != nodeapi.SyncFastest && mode != nodeapi.SyncByReplay {
		err = fmt.Errorf("the value must be %s or %s", nodeapi.SyncFastest, nodeapi.SyncByReplay)
	}
	if err != nil {
		log.Warn("ignoring an entry of ConfigMap chain-settings", "entry", nodeapi.SyncModeEntry, "error", err)
	}
	return mode == nodeapi.SyncFastest
}

// syncAttempts records a pod's optional state syncs. Its file outlives the container but not the pod, so the attempts are
// limited even if the import kills the container.
type syncAttempts struct {
	Count int `json:"count"`
	// Failure is why the last attempt has failed; empty if it has not, or if its container was killed.
	Failure string `json:"failure,omitempty"`
}

func (c Config) syncAttemptsFile() string { return filepath.Join(c.MemoryDir, "state_sync_attempts") }

func (c Config) readSyncAttempts() (attempts syncAttempts) {
	raw, _ := os.ReadFile(c.syncAttemptsFile()) // without the file, the pod has made no attempt
	_ = json.Unmarshal(raw, &attempts)
	return attempts
}

func (c Config) saveSyncAttempts(attempts syncAttempts) error {
	raw, err := json.Marshal(attempts)
	if err != nil {
		return err
	}
	return atomicfile.Write(c.syncAttemptsFile(), raw)
}

// recordFailedSync records and logs a failed attempt.
func (c Config) recordFailedSync(failure *abandonedSyncError, log *slog.Logger) error {
	attempts := c.readSyncAttempts()
	attempts.Failure = failure.cause
	if failure.isFinal || attempts.Count >= maxSyncAttempts {
		attempts.Count = maxSyncAttempts
		log.Warn("the state sync has failed: replaying the blocks instead", "reason", failure.cause)
	} else {
		log.Warn("the state sync has failed: trying again", "reason", failure.cause)
	}
	return c.saveSyncAttempts(attempts)
}

// reasonForReplay returns why the pod has given up its state syncs; empty if it has not, or if sync is another attempt.
func (c Config) reasonForReplay(sync *stateSync) string {
	if sync != nil {
		return ""
	}
	return c.readSyncAttempts().Failure
}

// syncEstimate compares the two ways to reach the height of a snapshot.
type syncEstimate struct {
	replayTime  time.Duration // time to execute the blocks that the snapshot skips
	restoreTime time.Duration // time to import the snapshot, without stateSyncOverhead
	// fromGenesis is true if the replay must build the whole state. That takes longer than importing the state, so
	// the comparison ignores restoreTime.
	fromGenesis bool
}

// estimateSync estimates both durations for a node whose data ends at height, which is 0 for an empty volume.
func estimateSync(height, initialHeight int64, offered snapshot) syncEstimate {
	skipped := offered.height - max(height, initialHeight)
	return syncEstimate{
		replayTime:  time.Duration(skipped) * replayPerBlock,
		restoreTime: time.Duration(offered.bytes>>20) * restorePerMiB,
		fromGenesis: height == 0,
	}
}

func (e syncEstimate) stateSyncIsFaster() bool {
	if e.fromGenesis {
		return stateSyncOverhead < e.replayTime
	}
	return stateSyncOverhead+e.restoreTime < e.replayTime
}

// stateSyncTimeout returns the time limit of the state sync. After that time, a replay would have been faster.
func (e syncEstimate) stateSyncTimeout() time.Duration {
	return max(minStateSyncTime, e.replayTime) + 2*e.restoreTime
}

// allowsOptionalStateSync reports whether this start is allowed to use an optional state sync.
func (d dataSupplier) allowsOptionalStateSync() bool {
	return d.config.Join.ChainID == "" && d.config.prefersFastestSync(d.log) && d.config.readSyncAttempts().Count < maxSyncAttempts
}

// stateSyncInsteadOfReplay prepares an optional state sync for a volume that has chain data. It returns nil if the node
// should replay the missing blocks.
func (d dataSupplier) stateSyncInsteadOfReplay(ctx context.Context) *stateSync {
	if !d.allowsOptionalStateSync() {
		return nil
	}
	head, err := resync.ReadHead(d.config.Home)
	if err != nil || time.Since(head.Time) < minBlockAgeForStateSync {
		return nil
	}
	siblings := d.local.querySiblings(ctx)
	if !d.local.canSpareHistory(siblings) {
		return nil
	}
	return d.stateSyncIfFaster(ctx, siblings, head.Height)
}

// skipsUpgradeOrHalt reports whether a state sync would take a node past an upgrade or a halt height. The pod may
// still have the binary from before that height, which cannot use a later snapshot.
func (c Config) skipsUpgradeOrHalt(siblings siblingReport, height int64) bool {
	passesHaltHeight := height < c.HaltHeight && c.HaltHeight <= siblings.chainHeight
	return height < siblings.lastUpgradeHeight || passesHaltHeight
}

// stateSyncIfFaster prepares a state sync if the siblings have a snapshot that saves time. It returns nil if the
// node should replay the blocks after the given height.
func (d dataSupplier) stateSyncIfFaster(ctx context.Context, siblings siblingReport, height int64) *stateSync {
	newest := siblings.newestUsableSnapshot()
	estimate := estimateSync(height, d.local.initialHeight, newest)
	if !estimate.stateSyncIsFaster() || d.config.skipsUpgradeOrHalt(siblings, height) {
		return nil
	}
	// Data from before a chain reset must not be replaced automatically. A later check refuses to start the node on
	// that data, so that a user decides which chain is the right one.
	if d.config.checkChainNotReset(ctx, d.local) != nil {
		return nil
	}
	trust, err := d.awaitSnapshot(ctx, nodeapi.ResyncRequest{}) // returns at once, unless a sibling has just stopped
	if err != nil {
		d.replayInstead(err)
		return nil
	}
	chunkDir, err := d.volume.BeginOptionalStateSync(height)
	if err != nil {
		d.replayInstead(err)
		return nil
	}
	d.log.Info("a state sync is faster than a replay", "height", height, "snapshotHeight", newest.height,
		"estimatedReplay", estimate.replayTime.Round(time.Second).String())
	sync := d.newStateSync(trust, chunkDir, "")
	sync.optional = &optionalSync{previousHeight: height, timeout: estimate.stateSyncTimeout(), config: d.config}
	return sync
}

// replayInstead records why the node cannot begin a state sync that would be faster than a replay.
func (d dataSupplier) replayInstead(cause error) {
	if err := d.config.recordFailedSync(abandonSync(cause), d.log); err != nil {
		d.log.Warn("failed to record the attempt", "error", err)
	}
}

// optionalSync holds the additional state of a stateSync that the node may abandon in favor of a replay.
type optionalSync struct {
	previousHeight int64 // last block of the data that was moved aside; 0 if the volume was empty
	timeout        time.Duration
	config         Config
	startedAt      time.Time
}

// begin counts an attempt. Call it right before the chain binary starts, so that an earlier failure, such as a refusal
// by the double-sign guard, does not use up an attempt.
func (o *optionalSync) begin() error {
	o.startedAt = time.Now()
	return o.config.saveSyncAttempts(syncAttempts{Count: o.config.readSyncAttempts().Count + 1})
}

// checkTimeout returns an error once the state sync has used up its time.
func (o *optionalSync) checkTimeout(now time.Time) error {
	if now.Sub(o.startedAt) <= o.timeout {
		return nil
	}
	return fmt.Errorf("the state sync has not finished within %s", o.timeout.Round(time.Second))
}

// abandonedSyncError reports that the node has abandoned an attempt at an optional state sync.
type abandonedSyncError struct {
	cause   string
	isFinal bool // the node replays the blocks, and does not try again
}

func (e *abandonedSyncError) Error() string { return e.cause }

// abandonSync returns the error for a final failure. It omits the advice of cause, which assumes that a replay is impossible.
func abandonSync(cause error) *abandonedSyncError {
	if classified, ok := errors.AsType[*fault.Error](cause); ok {
		cause = classified.Err
	}
	return &abandonedSyncError{cause: cause.Error(), isFinal: true}
}

// optionalSyncFailure returns why the chain binary has exited during an optional state sync. It returns nil if no
// optional state sync was in progress, or if the pod is stopping.
func (m *monitor) optionalSyncFailure(ctx context.Context, exit exitStatus) *abandonedSyncError {
	if m.stateSync == nil || m.stateSync.optional == nil || ctx.Err() != nil {
		return nil //nolint:nilerr // a node that was stopped has not failed
	}
	// Without its remote signer, the chain binary exits before it has tried to sync.
	if m.output.symptoms().kind == nodelog.SignerMissing {
		_ = os.Remove(m.settings.config.syncAttemptsFile()) // this start does not count as an attempt
		return nil
	}
	if m.failure == nil {
		return &abandonedSyncError{cause: exit.String()}
	}
	abandoned := abandonSync(m.failure)
	abandoned.isFinal = !fault.HasCode(m.failure, fault.Transient)
	return abandoned
}
