package sim

import "time"

// revertDelay is the time in which a self-healing GitOps tool reacts to a write.
const revertDelay = 250 * time.Millisecond

// revertWrite lets a self-healing tool apply its manifests after Rollcall has changed a StatefulSet.
func (w *world) revertWrite() {
	if w.writer == nil || !time.Now().Before(w.revertsUntil) {
		return
	}
	w.clock.After(revertDelay, func() {
		w.tracef("the GitOps tool reapplies the manifests")
		w.count(noiseTable, revertedWrite, occurred)
		w.editedSubjects([]subject{templates})
		w.applyManifests()
	})
}
