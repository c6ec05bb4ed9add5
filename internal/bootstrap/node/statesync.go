package node

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// stateSync follows a chain binary that restores a peer's snapshot.
type stateSync struct {
	volume   *resync.Volume
	id       string         // of the request
	settings map[string]any // for config.toml
	patience time.Duration  // for a search without a result
	optional *optionalSync  // nil unless the node could replay the blocks instead

	searchingSince, reported time.Time
}

// observe reports progress, and returns true once the node has a block. After an error the chain
// binary must be stopped: CometBFT only logs that its state sync has failed.
func (y *stateSync) observe(s sample, seen symptoms, name string) (done bool, err error) {
	if s.own != nil && s.own.Height > 0 {
		return true, y.volume.Synced()
	}
	if y.optional != nil {
		if err := y.optional.overdue(s.at); err != nil {
			return false, err
		}
	}
	if seen.kind == nodelog.StateSyncFailure {
		hint := remedy.Text("the next start deletes the partial data and tries again")
		if y.volume.Revertible() {
			hint = remedy.New("use an archive: %s", remedy.Resync(name).With(operation.ParamSnapshot, "URL"))
		}
		return false, fault.New(fault.Transient, "%s", seen.cause).Hint("%s", hint)
	}
	detail := seen.sync.Phase()
	switch {
	case !seen.sync.Searching:
		y.searchingSince = time.Time{}
	case y.searchingSince.IsZero():
		y.searchingSince = s.at
	}
	if seen.sync.Searching || seen.sync == (nodelog.StateSync{}) {
		detail = "waiting for a peer to offer a snapshot"
	}
	if seen.sync.Searching && s.at.Sub(y.searchingSince) > y.patience {
		what := "a state sync snapshot"
		if seen.sync.Offered {
			what += " that this node can verify and restore"
		}
		return false, fault.New(fault.Transient, "no peer has offered %s within %s", what, y.patience).
			Hint("connect the node to a peer or sentry whose state-sync.snapshot-interval is above 0, or use an archive: %s", remedy.Resync(name).With(operation.ParamSnapshot, "URL"))
	}
	if s.at.Sub(y.reported) >= resync.ReportEvery {
		y.reported = s.at
		y.volume.Report(nodeapi.Sync{ID: y.id, Phase: nodeapi.StateSyncing, Detail: detail})
	}
	return false, nil
}

// setAsideHeight returns the last block of the data that an optional state sync replaces; otherwise 0.
func (y *stateSync) setAsideHeight() int64 {
	if y == nil || y.optional == nil {
		return 0
	}
	return y.optional.previousHeight
}
