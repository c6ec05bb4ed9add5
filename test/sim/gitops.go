package sim

import (
	"cmp"
	"encoding/json"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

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

// onlyMarks reports whether a write is one that needs no lock: it annotates a StatefulSet for a GitOps tool, is conditional on the
// version that was read, and changes neither the spec nor the fencing token.
func onlyMarks(to *member, write cluster.Write) bool {
	var patch struct {
		Metadata metav1.ObjectMeta
		Spec     map[string]json.RawMessage
	}
	if write.Resource != cluster.StatefulSets || json.Unmarshal(write.Patch, &patch) != nil {
		return false
	}
	set, token := to.StatefulSet(write.Name), patch.Metadata.Annotations[workload.TokenAnnotation]
	if set == nil || set.Labels[fluxLabel] == "" || len(patch.Spec) > 0 || patch.Metadata.ResourceVersion == "" {
		return false
	}
	return patch.Metadata.ResourceVersion != set.ResourceVersion || token == cmp.Or(set.Annotations[workload.TokenAnnotation], "0")
}

// fluxLabel marks the objects that Flux applies. The simulator has no model of the admission policy.
const fluxLabel = "kustomize.toolkit.fluxcd.io/name"

// checkNoHold checks that a settled network accepts commits again.
func (w *world) checkNoHold() {
	for _, set := range w.allSets() {
		if set.Annotations[workload.HoldAnnotation] != "" {
			w.violate(Finished, "StatefulSet %s still rejects the changes of the GitOps tool", set.Name)
		}
	}
}
