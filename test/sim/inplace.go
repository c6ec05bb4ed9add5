package sim

import (
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file models the edits that take effect at a pod's next start: of a mounted ConfigMap, and the deletion of a claim.

const (
	flagsName   = cluster.EnvPrefix + "flags"
	flagsEntry  = "flags"
	scriptEntry = "prepare.sh"
	unknownFlag = "--no-such-flag"
)

// claimState is a validator's claim that the user has deleted.
type claimState struct {
	claimDeletedAt time.Time // zero unless the claim is terminating
	keepsVolume    bool      // the user has reserved the volume for the next claim
}

func init() {
	topicActions[history.EditFlags] = func(w *world, _ history.Action, _ *validator) { w.editFlags("--pruning") }
	topicActions[history.BreakFlags] = func(w *world, _ history.Action, _ *validator) { w.editFlags(unknownFlag) }
	topicActions[history.DeleteClaim] = (*world).deleteClaim
}

func (w *world) mountFlags(pod *corev1.PodSpec) {
	if !w.MountedFlags {
		return
	}
	source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: flagsName}}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: flagsEntry, VolumeSource: corev1.VolumeSource{ConfigMap: source}})
	pod.InitContainers = []corev1.Container{{
		Name: "prepare", Image: "shell:v1", Command: []string{"sh", "/flags/" + scriptEntry},
		VolumeMounts: []corev1.VolumeMount{{Name: flagsEntry, MountPath: "/flags"}, {Name: "data", MountPath: dataMount}, {Name: "keys", MountPath: "/keys"}},
	}}
}

func (w *world) putFlags(data map[string]string) {
	for _, m := range w.clusters {
		flags := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: flagsName}}
		if old, exists := m.Get(cluster.ConfigMaps, flagsName).(*corev1.ConfigMap); exists {
			flags = old.DeepCopy()
		}
		flags.Data = data
		m.Put(cluster.ConfigMaps, flags)
	}
}

func (w *world) editFlags(flag string) {
	w.noTarget = !w.MountedFlags
	if w.noTarget {
		return
	}
	w.editedSubjects([]subject{templates})
	w.flagEdits, w.flagsEditedAt = w.flagEdits+1, time.Now()
	w.putFlags(map[string]string{flagsEntry: flag + "=" + strconv.Itoa(w.flagEdits)})
}

func hasUnknownFlag(m *member) bool {
	flags, exists := m.Get(cluster.ConfigMaps, flagsName).(*corev1.ConfigMap)
	return exists && strings.HasPrefix(flags.Data[flagsEntry], unknownFlag)
}

func (w *world) hasBrokenFlags() bool { return slices.ContainsFunc(w.clusters, hasUnknownFlag) }

// loadFlags copies the flags when a pod starts, as its init container does.
func (w *world) loadFlags(v *validator, p *corev1.Pod) {
	if v.flagsPod != p.UID {
		v.flagsPod, v.hasBrokenFlags = p.UID, hasUnknownFlag(v.cluster)
		if v.hasBrokenFlags {
			w.blameFlags(v)
		}
	}
}

// blameFlags records why a pod has the user's broken flags, unless Rollcall could have refused its restart or must roll it back.
func (w *world) blameFlags(v *validator) {
	lasts := func(v *validator) bool { return v.hasBrokenFlags }
	t := w.entry(v).Transition
	switch {
	case !v.byRollcall:
		v.recordWhile(exposedPod, lasts)
	case t == nil || t.Kind == v1alpha1.TransitionUpgrade || t.Kind == v1alpha1.TransitionRecover:
		v.recordWhile(keptTemplate, lasts)
	case t.Kind == v1alpha1.TransitionRestart && w.lastRollIsKept, w.flagsEditedAt.After(w.startOfLastRestarter(v).Add(-visibleInAPI)):
		v.recordWhile(keptTemplate, lasts)
	}
}

// startOfLastRestarter returns when the first job began that has deleted a validator's pod in its present outage.
func (w *world) startOfLastRestarter(v *validator) time.Time {
	for _, j := range slices.Backward(w.jobs) {
		if !j.began.After(v.deletedAt) && slices.Contains(j.restarted, v) {
			return j.began
		}
	}
	return v.deletedAt
}

func claimOf(v *validator) string { return "data-" + v.pod }

func (w *world) deleteClaim(_ history.Action, v *validator) {
	if p := v.cluster.Pod(v.pod); p == nil || p.DeletionTimestamp != nil || !v.container.running() || !v.claimDeletedAt.IsZero() {
		w.noTarget = true
		return
	}
	w.edited()
	v.claimState = claimState{claimDeletedAt: time.Now()}
	v.cluster.DeleteClaim(claimOf(v))
}

// endangersData reports whether Rollcall can know that the end of a pod erases its data.
func (v *validator) endangersData() bool {
	return !v.claimDeletedAt.IsZero() && !v.keepsVolume && time.Since(v.claimDeletedAt) > visibleInAPI
}

// isHeldByDeletedClaim reports whether a node has stopped by itself, as for an upgrade, and would lose its data with its pod.
func (w *world) isHeldByDeletedClaim(v *validator) bool {
	return v.endangersData() && (!v.container.running() || v.container.node.Failure != "")
}

// checkEvictionInPlace checks that the drain guard waits for a deleted claim and for broken flags.
func (w *world) checkEvictionInPlace(v *validator) {
	const noticed = 2 * time.Second // an event, a reconciliation and a write
	if !w.watching() || len(w.clusters) > 1 && min(time.Since(v.claimDeletedAt), time.Since(w.flagsEditedAt)) < resync {
		return
	}
	if v.endangersData() && time.Since(v.claimDeletedAt) > noticed {
		w.violate(DataKept, "the drain guard allows the eviction of %s, whose claim is being deleted", v.name)
	}
	if hasUnknownFlag(v.cluster) && !v.hasBrokenFlags && w.mustSign(v) && time.Since(w.flagsEditedAt) > noticed {
		w.violate(Restartable, "the drain guard allows the eviction of %s, which deploys an edited ConfigMap", v.name)
	}
}

// releaseClaim completes the deletion of a claim whose pod has gone.
func (w *world) releaseClaim(v *validator) {
	if v.claimDeletedAt.IsZero() {
		return
	}
	v.cluster.RecreateClaim(claimOf(v))
	if !v.keepsVolume {
		w.tracef("the volume of %s is deleted", v.name)
		v.loseVolume()
		v.recordWhile(damagedData, w.lacksData)
	}
	v.claimState = claimState{}
}

func (v *validator) loseVolume() {
	v.lostState, v.result.ID = max(v.lostState, v.disk.Signed), ""
	v.disk, v.diskKey = chainmodel.Disk{}, ""
	v.current.ID, v.verifying = "", false
}

// keepVolume runs the advised command that reserves a deleted claim's volume, and consents to the restart.
func (w *world) keepVolume(c remedy.Command) bool {
	return w.forEach(func(v *validator) bool {
		if v.claimDeletedAt.IsZero() || v.keepsVolume || !strings.Contains(c.Args, cluster.VolumeOf(claimOf(v))+" ") {
			return false
		}
		v.keepsVolume = true
		w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-annotate"}, `{"metadata":{"annotations":{%q:%q}}}`, restartcheck.AcceptDataLossAnnotation, v.name)
		return true
	})
}

// onlyCopies reports whether a write concerns the copy of a ConfigMap, which no node loads.
func onlyCopies(write cluster.Write) bool {
	return write.Resource == cluster.ConfigMaps && configmaps.SourceName(write.Name) != write.Name
}
