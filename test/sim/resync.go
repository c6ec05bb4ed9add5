package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file models how rollcall-node carries out a request to replace the chain data.

const (
	settingsName = "chain-settings"

	goodArchive    = "http://snapshots/good"
	damagedArchive = "http://snapshots/damaged"
	slowArchive    = "http://snapshots/slow"
	// These pass every check of the download.
	brokenArchive = "http://snapshots/broken" // no node starts on it
	oldArchive    = "http://snapshots/old"    // no node catches up from it
	largeArchive  = "http://snapshots/large"  // it fits only in place of the previous data

	snapshotWait  = 2 * time.Second
	restoreTime   = 6 * time.Second
	slowestSource = 3 * chainmodel.MaxMissed / 2 * time.Second
)

var archives = map[history.Kind]string{history.ResyncArchive: goodArchive, history.ResyncByJob: goodArchive, history.ResyncSlow: slowArchive}

// flawedArchives are those of history.ResyncDamaged, by the action's N.
var flawedArchives = [history.ArchiveFlaws]string{damagedArchive, brokenArchive, oldArchive, largeArchive}

func archiveOf(a history.Action) string {
	if a.Kind == history.ResyncDamaged {
		return flawedArchives[a.N%len(flawedArchives)]
	}
	return archives[a.Kind]
}

// volume is what a resync knows about a validator's volume.
type volume struct {
	// result is the final report on the last request.
	result nodeapi.ResyncStatus
	// lostState is the height of the signing state that was lost with the previous volume.
	lostState int64
	// resyncRequested is true once the user has asked for new data.
	resyncRequested bool
	// requestedAt is when the user has asked while no resync was unfinished.
	requestedAt, replacedAt time.Time
	// restoredHeight is the height of the data that a Job has put in place.
	restoredHeight int64
	// current is the request that has set previous aside, and verifying is true once its data is complete.
	current   nodeapi.ResyncRequest
	previous  chainmodel.Disk
	verifying bool
}

// replacement is a request that a container is working on.
type replacement struct {
	nodeapi.ResyncRequest
	v     *validator
	began time.Time
	// archived is the height of the archive, which cannot have blocks from after the start of its download.
	archived int64
	// launch starts the chain binary.
	launch func()
}

// mountSettings gives the node container of a pod template the ConfigMap that holds the requests.
func (w *world) mountSettings(pod *corev1.PodSpec) {
	if w.Resyncs {
		source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: settingsName}}
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "settings", VolumeSource: corev1.VolumeSource{ConfigMap: source}})
	}
}

func (w *world) createSettings(m *member) {
	if w.Resyncs {
		m.Put(cluster.ConfigMaps, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: settingsName}})
	}
}

// request returns a validator's request; its ID is empty if there is none.
func (w *world) request(v *validator) nodeapi.ResyncRequest {
	settings, _ := v.cluster.Get(cluster.ConfigMaps, settingsName).(*corev1.ConfigMap)
	if settings == nil || w.Unguarded || settings.Data[nodeapi.ResyncEntry(v.name)] == "" {
		return nodeapi.ResyncRequest{}
	}
	r, err := nodeapi.ParseResync(settings.Data[nodeapi.ResyncEntry(v.name)])
	w.must(err)
	return r
}

// preparedFields are the fields that a rollcall-node with support for requests adds to its first report.
func (w *world) preparedFields(r nodeapi.ResyncRequest) string {
	if !w.Resyncs {
		return ""
	}
	return fmt.Sprintf(`,"snapshotInterval":100,"reverts":true,"resync":%q`, r.ID)
}

// prepareData launches the chain binary, after the request if the volume has not carried that out yet.
func (c *container) prepareData(v *validator, r nodeapi.ResyncRequest, launch func()) {
	if c.w.Unguarded {
		c.launchOnJobData(v, launch)
		return
	}
	if v.current.ID != "" && v.current.ID != r.ID {
		c.w.revertData(v, "the request was withdrawn")
	}
	switch {
	case r.ID == "" || r.ID == v.result.ID:
		c.sync = v.result
		launch()
	case v.verifying:
		c.launchOnNewData(v, launch)
	default:
		c.replacing = &replacement{r, v, time.Now(), c.w.newestData(), launch}
		c.replaceData()
	}
}

// launchOnNewData starts the node on data that is not proven yet.
func (c *container) launchOnNewData(v *validator, launch func()) {
	c.sync = nodeapi.ResyncStatus{ID: v.current.ID, Phase: nodeapi.Verifying, CanRollBack: true}
	launch()
	switch {
	case v.disk.Damage != "" || behavior(&c.pod.Spec) == crashes:
		c.w.revertData(v, "the node failed on the new data: "+c.node.Failure)
		c.sync = v.result
		c.exit(int32(fault.Transient), "the node starts again on its previous chain data")
	case v.current.SnapshotURL == oldArchive:
		c.fallBehind()
	}
}

// fallBehind makes a node need a day to catch up.
func (c *container) fallBehind() {
	c.node.SyncsAt = time.Now().Add(24 * time.Hour)
	c.node.VotesAt = c.node.SyncsAt
}

// verifyData ends a request whose node has synced.
func (c *container) verifyData() {
	if v := c.v; v.verifying && c.node.Synced {
		c.w.tracef("%s stays with its new data", v.name)
		v.result = nodeapi.ResyncStatus{ID: v.current.ID, Phase: nodeapi.Replaced}
		c.sync, v.replacedAt, v.current, v.verifying = v.result, time.Now(), nodeapi.ResyncRequest{}, false
	}
}

// revertData returns a volume to its previous data, but not to its previous signing state.
func (w *world) revertData(v *validator, cause string) {
	w.tracef("%s returns to its previous data: %s", v.name, cause)
	v.result = nodeapi.ResyncStatus{ID: v.current.ID, Phase: nodeapi.ResyncFailed, Detail: cause}
	v.previous.Signed = v.disk.Signed
	v.disk, v.current, v.verifying = v.previous, nodeapi.ResyncRequest{}, false
}

// replaceData advances the container's request.
func (c *container) replaceData() {
	r := c.replacing
	if r == nil {
		c.verifyData()
		return
	}
	v, elapsed := r.v, time.Since(r.began)
	c.sync = nodeapi.ResyncStatus{ID: r.ID, Phase: nodeapi.Downloading, Detail: "restoring", DownloadedBytes: elapsed.Milliseconds()}
	switch hasPeer := len(c.w.chain.Nodes()) > 0 && !time.Now().Before(v.isolatedUntil); {
	case !c.w.checkSigningHeight(v, r.ResyncRequest):
	case archiveFlaw(r.ResyncRequest) != "" && elapsed >= snapshotWait:
		c.conclude(nodeapi.ResyncFailed, archiveFlaw(r.ResyncRequest))
	case r.SnapshotURL == "" && (elapsed < snapshotWait || !hasPeer):
		c.sync.Phase, c.sync.DownloadedBytes = nodeapi.WaitingForSnapshot, 0
	case r.SnapshotURL == "" && elapsed < restoreTime:
		c.sync.Phase, c.sync.CanRollBack = nodeapi.StateSyncing, true
		c.w.setData(v, r.ResyncRequest, 0)
	case isRestored(r.ResyncRequest, elapsed):
		height := r.archived
		if r.SnapshotURL == "" {
			height = c.w.newestData()
		}
		c.w.setData(v, r.ResyncRequest, height)
		if r.SnapshotURL == largeArchive {
			v.replacedAt, v.current = time.Now(), nodeapi.ResyncRequest{}
			c.conclude(nodeapi.Replaced, "")
			return
		}
		c.replacing, v.verifying = nil, true
		c.launchOnNewData(v, r.launch)
	}
}

// checkSigningHeight reports false for a request that lets a validator repeat a height of its lost volume.
func (w *world) checkSigningHeight(v *validator, r nodeapi.ResyncRequest) bool {
	tooLow := v.lostState > v.disk.Signed && r.MinSigningHeight > 0 && r.MinSigningHeight < v.lostState
	if tooLow {
		w.violate(OneSigner, "%s may sign above height %d, but its lost volume has signed height %d", v.name, r.MinSigningHeight, v.lostState)
	}
	return !tooLow
}

// archiveFlaw returns why the archive of a request is refused; empty if it is not.
func archiveFlaw(r nodeapi.ResyncRequest) string {
	switch {
	case r.SnapshotURL == damagedArchive:
		return "the archive is damaged"
	case r.SnapshotURL == largeArchive && !r.DeleteFirst:
		return "the archive does not fit beside the previous data"
	}
	return ""
}

func isRestored(r nodeapi.ResyncRequest, elapsed time.Duration) bool {
	return elapsed >= slowestSource || elapsed >= restoreTime && r.SnapshotURL != slowArchive
}

// newestData returns the height of the validator that is furthest ahead, which every source offers.
func (w *world) newestData() int64 {
	return slices.MaxFunc(w.validators, func(a, b *validator) int { return int(a.disk.Executed - b.disk.Executed) }).disk.Executed
}

// setData replaces a volume's data by that of a height. State sync restores no earlier blocks.
func (w *world) setData(v *validator, r nodeapi.ResyncRequest, height int64) {
	if !v.resyncRequested {
		w.violate(OnRequest, "Rollcall replaces the data of %s, which the user has not asked for", v.name)
	}
	// No user of the simulator passes --delete-first.
	if r.SnapshotURL == largeArchive {
		w.violate(DataKept, "the data of %s is deleted before its replacement works, without the user's consent", v.name)
	}
	if v.current.ID != r.ID {
		v.current, v.previous = r, v.disk
	}
	v.disk = chainmodel.Disk{Stored: height, Executed: height, Signed: w.raisedHeight(v, r.MinSigningHeight)}
	if r.SnapshotURL == "" {
		v.disk.Earliest = height
	}
	if r.SnapshotURL == brokenArchive {
		v.disk.Damage = "failed to initialize database"
	}
}

func (c *container) conclude(phase nodeapi.ResyncPhase, detail string) {
	r := c.replacing
	c.w.tracef("the request of %s ends: %s %s", r.v.name, phase, detail)
	c.sync, c.replacing = nodeapi.ResyncStatus{ID: r.ID, Phase: phase, Detail: detail}, nil
	r.v.result = c.sync
	r.launch()
}

// syncLine is the container's last report on a request.
func (c *container) syncLine() string {
	if c.sync.ID == "" {
		return ""
	}
	report, err := json.Marshal(c.sync)
	c.w.must(err)
	return fmt.Sprintf(`{"level":"INFO","msg":%q,"sync":%s}`+"\n", nodeapi.ResyncStatusMessage, report)
}
