package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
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

	snapshotWait  = 2 * time.Second
	restoreTime   = 6 * time.Second
	slowestSource = 3 * chainmodel.MaxMissed / 2 * time.Second
)

var archives = map[history.Kind]string{history.ResyncArchive: goodArchive, history.ResyncDamaged: damagedArchive, history.ResyncSlow: slowArchive}

// volume is what a resync knows about a validator's volume.
type volume struct {
	// result is the final report on the last request.
	result nodeapi.Sync
	// lostState is the height of the signing state that was lost with the previous volume.
	lostState int64
	// resyncRequested is true once the user has asked for new data.
	resyncRequested bool
	replacedAt      time.Time
}

// replacement is a request that a container is working on.
type replacement struct {
	nodeapi.Resync
	v     *validator
	began time.Time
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

func (w *world) createSettings() {
	if w.Resyncs {
		w.cluster.Put(cluster.ConfigMaps, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: settingsName}})
	}
}

// request returns a validator's request; its ID is empty if there is none.
func (w *world) request(v *validator) nodeapi.Resync {
	settings, _ := w.cluster.Get(cluster.ConfigMaps, settingsName).(*corev1.ConfigMap)
	if settings == nil || w.Unguarded || settings.Data[nodeapi.ResyncEntry(v.name)] == "" {
		return nodeapi.Resync{}
	}
	r, err := nodeapi.ParseResync(settings.Data[nodeapi.ResyncEntry(v.name)])
	w.must(err)
	return r
}

// preparedFields are the fields that a rollcall-node with support for requests adds to its first report.
func (w *world) preparedFields(r nodeapi.Resync) string {
	if !w.Resyncs {
		return ""
	}
	return fmt.Sprintf(`,"snapshotInterval":100,"resync":%q`, r.ID)
}

// prepareData launches the chain binary, after the request if the volume has not carried that out yet.
func (c *container) prepareData(v *validator, r nodeapi.Resync, launch func()) {
	switch r.ID {
	case "":
		launch()
	case v.result.ID:
		c.sync = v.result
		launch()
	default:
		c.replacing = &replacement{r, v, time.Now(), launch}
		c.replaceData()
	}
}

// replaceData advances the container's request.
func (c *container) replaceData() {
	r := c.replacing
	if r == nil {
		return
	}
	v, elapsed := r.v, time.Since(r.began)
	stateLost := v.lostState > v.disk.Signed
	c.sync = nodeapi.Sync{ID: r.ID, Phase: nodeapi.Downloading, Detail: "restoring", Bytes: elapsed.Milliseconds()}
	switch hasPeer := len(c.w.chain.Nodes()) > 0 && !time.Now().Before(v.isolatedUntil); {
	case stateLost && r.MinSigningHeight == 0:
		c.conclude(nodeapi.Refused, "the signing state is lost")
	case stateLost && r.MinSigningHeight < v.lostState:
		c.w.violate(OneSigner, "%s may sign above height %d, but its lost volume has signed height %d", v.name, r.MinSigningHeight, v.lostState)
	case r.Snapshot == damagedArchive && elapsed >= snapshotWait:
		c.conclude(nodeapi.Refused, "the archive is damaged")
	case r.Snapshot == "" && (elapsed < snapshotWait || !hasPeer):
		c.sync.Phase, c.sync.Bytes = nodeapi.WaitingForSnapshot, 0
	case r.Snapshot == "" && elapsed < restoreTime:
		c.sync.Phase = nodeapi.StateSyncing
		c.w.setData(v, r.Resync, 0)
	case elapsed >= slowestSource || elapsed >= restoreTime && r.Snapshot != slowArchive:
		ahead := slices.MaxFunc(c.w.validators, func(a, b *validator) int { return int(a.disk.Executed - b.disk.Executed) })
		c.w.setData(v, r.Resync, ahead.disk.Executed)
		v.replacedAt = time.Now()
		c.conclude(nodeapi.Replaced, "")
	}
}

// setData replaces a volume's data by that of a height. State sync restores no earlier blocks.
func (w *world) setData(v *validator, r nodeapi.Resync, height int64) {
	if !v.resyncRequested {
		w.violate(OnRequest, "Rollcall replaces the data of %s, which the user has not asked for", v.name)
	}
	v.disk = chainmodel.Disk{Stored: height, Executed: height, Signed: max(v.disk.Signed, r.MinSigningHeight)}
	if r.Snapshot == "" {
		v.disk.Earliest = height
	}
}

func (c *container) conclude(phase nodeapi.Phase, detail string) {
	r := c.replacing
	c.w.tracef("the request of %s ends: %s %s", r.v.name, phase, detail)
	c.sync, c.replacing = nodeapi.Sync{ID: r.ID, Phase: phase, Detail: detail}, nil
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
	return fmt.Sprintf(`{"level":"INFO","msg":%q,"sync":%s}`+"\n", nodeapi.SyncMessage, report)
}
