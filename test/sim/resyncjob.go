package sim

import (
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// dataMount is the home directory of a node whose data a Job replaces.
const dataMount = "/data"

// restoreJob is a model of the Job that replaces the data of a node without rollcall-node.
type restoreJob struct {
	nodeapi.ResyncRequest
	w               *world
	v               *validator
	began           time.Time
	archived        int64 // as in a replacement
	sync            nodeapi.ResyncStatus
	exited, stopped bool
}

// AttachTime implements cluster.Runtime.
func (w *world) AttachTime() time.Duration {
	return w.delay(2500) + time.Duration(w.AttachSeconds)*time.Second
}

func (w *world) runJob(m *member, job *batchv1.Job) cluster.Container {
	pod := &job.Spec.Template.Spec
	request, err := nodeapi.ParseResync(variable(pod, nodeapi.ResyncVariable))
	w.must(err)
	v := w.nodeIn(m, strings.TrimPrefix(pod.Volumes[0].PersistentVolumeClaim.ClaimName, "data-"))
	j := &restoreJob{ResyncRequest: request, w: w, v: v, began: time.Now(), archived: w.newestData()}
	j.advance()
	return j
}

func (j *restoreJob) advance() {
	if j.stopped {
		return
	}
	v := j.v
	if v.container.running() {
		j.w.violate(DataKept, "the node of %s runs while a Job uses its volume", v.name)
		return
	}
	switch {
	case j.FinalAction == nodeapi.RestorePreviousData:
		j.revert()
	case j.FinalAction == nodeapi.DeletePreviousData:
		j.discard()
	case v.result.ID == j.ID:
		j.end(v.result.Phase, v.result.Detail)
	default:
		j.download(time.Since(j.began))
	}
	if !j.exited {
		j.w.clock.After(time.Second, j.advance)
	}
}

func (j *restoreJob) download(elapsed time.Duration) {
	v := j.v
	j.sync = nodeapi.ResyncStatus{ID: j.ID, Phase: nodeapi.Downloading, Detail: "restoring", DownloadedBytes: elapsed.Milliseconds()}
	switch {
	case v.lostState > v.disk.Signed && j.MinSigningHeight == 0:
		j.end(nodeapi.ResyncFailed, "the signing state is lost")
	case !j.w.checkSigningHeight(v, j.ResyncRequest), elapsed < snapshotWait:
	case archiveFlaw(j.ResyncRequest) != "":
		j.end(nodeapi.ResyncFailed, archiveFlaw(j.ResyncRequest))
	case isRestored(j.ResyncRequest, elapsed):
		j.w.setData(v, j.ResyncRequest, j.archived)
		v.replacedAt, v.restoredHeight = time.Now(), v.disk.Executed
		if j.SnapshotURL == largeArchive {
			v.current = nodeapi.ResyncRequest{}
		}
		j.end(nodeapi.Replaced, "")
	}
}

func (j *restoreJob) revert() {
	const cause = "the request was withdrawn"
	if j.v.current.ID == j.ID {
		j.w.revertData(j.v, cause)
	}
	if j.v.result.ID != j.ID {
		j.v.result = nodeapi.ResyncStatus{ID: j.ID, Phase: nodeapi.ResyncFailed, Detail: cause}
	}
	j.end(j.v.result.Phase, j.v.result.Detail)
}

func (j *restoreJob) discard() {
	v := j.v
	if v.current.ID == j.ID && v.disk.Executed <= v.restoredHeight {
		j.w.violate(DataKept, "the previous data of %s is deleted before its node has executed a block on the new data", v.name)
	}
	v.current = nodeapi.ResyncRequest{}
	j.end(nodeapi.Replaced, "")
}

func (j *restoreJob) end(phase nodeapi.ResyncPhase, detail string) {
	j.w.tracef("the Job for the volume of %s ends: %s %s %s", j.v.name, j.FinalAction, phase, detail)
	j.sync = nodeapi.ResyncStatus{ID: j.ID, Phase: phase, Detail: detail, DataLost: phase == nodeapi.Replaced && j.SnapshotURL == largeArchive}
	j.v.result, j.exited = j.sync, true
}

// Ready implements cluster.Container.
func (j *restoreJob) Ready() bool { return false }

// Exited implements cluster.Container.
func (j *restoreJob) Exited() (int32, bool) {
	if j.sync.Phase == nodeapi.ResyncFailed {
		return int32(fault.Refused), j.exited
	}
	return 0, j.exited
}

// Log implements cluster.Container.
func (j *restoreJob) Log() string { return (&container{w: j.w, sync: j.sync}).syncLine() }

// Stop implements cluster.Container.
func (j *restoreJob) Stop() { j.stopped = true }

// launchOnJobData starts a node without rollcall-node on whatever its volume holds.
func (c *container) launchOnJobData(v *validator, launch func()) {
	if launch(); v.current.SnapshotURL == oldArchive {
		c.fallBehind()
	}
}
