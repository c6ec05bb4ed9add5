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

// stateSync tracks a chain binary that restores a peer's snapshot.
type stateSync struct {
	volume        *resync.Volume
	id            string         // ID of the resync request; empty without a request
	settings      map[string]any // for config.toml
	searchTimeout time.Duration  // limits the search for a snapshot
	optional      *optionalSync  // nil unless the node could replay the blocks instead

	searchingSince, reported time.Time
}

// observe reports progress, and returns true once the node has a block. After an error the chain
// binary must be stopped: CometBFT only logs that its state sync has failed.
func (t *stateSync) observe(s sample, seen symptoms, name string) (done bool, err error) {
	if s.own != nil && s.own.Height > 0 {
		return true, t.volume.Synced()
	}
	if t.optional != nil {
		if err := t.optional.overdue(s.at); err != nil {
			return false, err
		}
	}
	if seen.kind == nodelog.StateSyncFailure {
		hint := remedy.Text("the next start deletes the partial data and tries again")
		if t.volume.Revertible() {
			hint = remedy.New("use an archive: %s", remedy.Resync(name).With(operation.ParamSnapshot, "URL"))
		}
		return false, fault.New(fault.Transient, "%s", seen.cause).Hint("%s", hint)
	}
	detail := seen.sync.Phase()
	switch {
	case !seen.sync.Searching:
		t.searchingSince = time.Time{}
	case t.searchingSince.IsZero():
		t.searchingSince = s.at
	}
	if seen.sync.Searching || seen.sync == (nodelog.StateSync{}) {
		detail = "waiting for a peer to offer a snapshot"
	}
	if seen.sync.Searching && s.at.Sub(t.searchingSince) > t.searchTimeout {
		what := "a state sync snapshot"
		if seen.sync.Offered {
			what += " that this node can verify and restore"
		}
		return false, fault.New(fault.Transient, "no peer has offered %s within %s", what, t.searchTimeout).
			Hint("connect the node to a peer or sentry whose state-sync.snapshot-interval is above 0, or use an archive: %s",
				remedy.Resync(name).With(operation.ParamSnapshot, "URL"))
	}
	if s.at.Sub(t.reported) >= resync.ReportEvery {
		t.reported = s.at
		t.volume.Report(nodeapi.Sync{ID: t.id, Phase: nodeapi.StateSyncing, Detail: detail})
	}
	return false, nil
}

// setAsideHeight returns the last block of the data that an optional state sync replaces; otherwise 0.
func (t *stateSync) setAsideHeight() int64 {
	if t == nil || t.optional == nil {
		return 0
	}
	return t.optional.previousHeight
}
