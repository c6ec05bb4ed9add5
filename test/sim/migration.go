package sim

import "time"

// migrates is the behavior of a binary after which no binary of an earlier template opens the data.
const migrates = "migrate"

// checkFormats checks that no pod would come back with a binary that cannot open its data (I7).
func (w *world) checkFormats() {
	for _, v := range w.validators {
		set, ordinal := w.setName(v.index), v.index
		if w.Each {
			ordinal = 0
		}
		if v.format == 0 || v.cluster.Pod(v.pod) == nil || !w.migrationIsKept(v) {
			continue
		}
		if t := v.cluster.NextTemplate(v.cluster.StatefulSet(set), ordinal); t != nil && editOf(&t.Spec) < v.format {
			w.violate(Restartable, "pod %s would come back with a binary that cannot open its migrated data", v.pod)
		}
	}
}

// migrationIsKept reports whether the user has told Rollcall to keep the binary that has migrated a
// volume, and has not undone that with a manifest.
func (w *world) migrationIsKept(v *validator) bool {
	return v.keepsFormat && !w.reappliedAt.After(v.migratedAt)
}

// migrate lets a container open its volume, and reports whether it can.
func (c *container) migrate() bool {
	v, edit := c.v, editOf(&c.pod.Spec)
	if behavior(&c.pod.Spec) == migrates && edit > v.format {
		v.format, v.migratedAt, v.keepsFormat = edit, time.Now(), v.restartedWithoutRollback
	}
	return edit >= v.format
}
