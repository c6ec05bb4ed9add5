package node

import (
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// stateSync tracks a chain binary while it restores a peer's state sync snapshot.
type stateSync struct {
	volume        *resync.Volume
	requestID     string         // ID of the user's request to replace the data; empty without a request
	settings      map[string]any // the settings of config.toml that enable the state sync
	searchTimeout time.Duration  // limits the search for a snapshot
	siblingHosts  []string       // the siblings that serve the code of contracts; none for a node that joins an existing chain
	optional      *optionalSync  // set if the state sync only saves time, and the node could replay the blocks instead

	// searchingSince is when the binary began its current search for a snapshot. reportedAt is when the progress was
	// last logged.
	searchingSince, reportedAt time.Time
}

// checkProgress logs the progress of an unfinished state sync. If it returns an error, the caller must stop the chain
// binary, because CometBFT keeps running after a failed state sync.
func (s *stateSync) checkProgress(current sample, logged symptoms, nodeName string) error {
	if s.optional != nil {
		switch err := s.optional.checkTimeout(current.takenAt); {
		case err != nil && logged.stateSync.Searching: // the siblings may be restarting, so another attempt can succeed
			return fault.New(fault.Transient, "%w", err)
		case err != nil:
			return err
		}
	}
	if logged.kind == nodelog.StateSyncFailure {
		advice := remedy.Text("the next start deletes the partial data and tries again")
		if s.volume.CanRollBack() {
			advice = remedy.New("use an archive: %s", remedy.Resync(nodeName).WithParameter(operation.ParamSnapshot, "URL"))
		}
		return fault.New(fault.Transient, "%s", logged.cause).WithAdvice("%s", advice)
	}
	detail := logged.stateSync.DescribeProgress()
	switch {
	case !logged.stateSync.Searching:
		s.searchingSince = time.Time{}
	case s.searchingSince.IsZero():
		s.searchingSince = current.takenAt
	}
	if logged.stateSync.Searching || logged.stateSync == (nodelog.StateSync{}) {
		detail = "waiting for a peer to offer a snapshot"
	}
	if logged.stateSync.Searching && current.takenAt.Sub(s.searchingSince) > s.searchTimeout {
		expected := "a state sync snapshot"
		if logged.stateSync.Offered {
			expected += " that this node can verify and restore"
		}
		return fault.New(fault.Transient, "no peer has offered %s within %s", expected, s.searchTimeout).
			WithAdvice("connect the node to a peer or sentry whose state-sync.snapshot-interval is above 0, or use an archive: %s",
				remedy.Resync(nodeName).WithParameter(operation.ParamSnapshot, "URL"))
	}
	if current.takenAt.Sub(s.reportedAt) >= resync.ReportInterval {
		s.reportedAt = current.takenAt
		s.volume.LogStatus(nodeapi.ResyncStatus{ID: s.requestID, Phase: nodeapi.StateSyncing, Detail: detail})
	}
	return nil
}

// setAsideHeight returns the last block of the previous chain data, if the node has moved that data aside only because
// a state sync is faster than a replay. Otherwise it returns 0.
func (s *stateSync) setAsideHeight() int64 {
	if s == nil || s.optional == nil {
		return 0
	}
	return s.optional.previousHeight
}
