package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/inspector"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file models ordinary mistakes: data that does not persist, a pruned ConfigMap, and a late failure.

const (
	// failsProbe is the behavior of a template whose liveness probe never passes.
	failsProbe = "wrong-probe"
	// probeDelay is that probe's initialDelaySeconds. Its third failure comes probeFailures later.
	probeDelay, probeFailures = 60, 25
)

func init() {
	topicActions[history.SetWrongProbe] = func(w *world, _ history.Action, _ *validator) {
		w.edited()
		w.editTemplate(failsProbe, "")
	}
}

// addDependencies gives the node's container its home, its variables and its probe.
func (w *world) addDependencies(node *corev1.Container, t template) {
	node.VolumeMounts = append(node.VolumeMounts, corev1.VolumeMount{Name: "data", MountPath: dataMount})
	switch {
	case w.Storage == history.WrongMount:
		node.Args = []string{"start", "--home", "/root/.chain"}
	case w.Storage != "":
		node.Command = []string{"/start.sh"}
	case w.Unguarded:
		node.Args = []string{"start", "--home", dataMount}
	}
	if w.PrunedEnv {
		node.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: envName(t.edits)}}}}
	}
	if t.behavior == failsProbe {
		node.LivenessProbe = &corev1.Probe{InitialDelaySeconds: probeDelay, ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"false"}}}}
	}
}

func envName(edit int) string { return fmt.Sprint(cluster.EnvPrefix, edit) }

// replaceEnv creates the ConfigMap of the current template, and prunes that of the previous template.
func (w *world) replaceEnv() {
	if !w.PrunedEnv {
		return
	}
	w.cluster.Put(cluster.ConfigMaps, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: envName(w.template.edits)}, Immutable: new(true)})
	if w.template.edits > 0 {
		w.cluster.Remove(cluster.ConfigMaps, envName(w.template.edits-1))
	}
}

// lacksEnv reports whether a pod cannot start because its ConfigMap was pruned.
func (w *world) lacksEnv(v *validator, p *corev1.Pod) bool {
	pruned := w.PrunedEnv && editOf(&p.Spec) != w.template.edits
	if pruned && v.byRollcall {
		w.violate(Restartable, "Rollcall has given %s a revision whose ConfigMap is gone", v.name)
	}
	return pruned
}

// loseEphemeralData empties a home that does not outlive its pod. Rollcall may find that out with one node
// only if the start script empties a claim, which no inspection shows.
func (w *world) loseEphemeralData(v *validator) {
	if !w.Storage.Ephemeral() || v.container == nil {
		return
	}
	v.disk = chainmodel.Disk{}
	w.tracef("%s starts without its data", v.name)
	if v.byRollcall {
		w.erased = cmp.Or(w.erased, v)
		if w.erased != v || w.Storage != history.ResettingScript {
			w.violate(DataKept, "Rollcall has erased the data of %s", v.name)
		}
	}
}

// RunEphemeral implements cluster.Runtime, as a model of the inspection of a pod's volumes.
func (w *world) RunEphemeral(*corev1.Pod, corev1.EphemeralContainer) string {
	var result inspector.Result
	if w.Storage == history.WrongMount || w.Storage == history.HiddenWrongMount {
		result.Problem = "no persistent volume has a blockstore.db"
	}
	message, err := json.Marshal(result)
	w.must(err)
	return string(message)
}

// onlyInspects reports whether a write only adds an inspection to a pod, which needs no lock.
func onlyInspects(write cluster.Write) bool {
	var patch mergePatch
	return write.Resource == cluster.Pods && json.Unmarshal(write.Patch, &patch) == nil && patch.field() == "spec.ephemeralContainers"
}

// handshakeLine is what CometBFT logs about its data at the start.
func (c *container) handshakeLine() string {
	return fmt.Sprintf("INF ABCI Replay Blocks appHeight=%d module=consensus storeHeight=%d\n", c.node.Disk.Executed, c.node.Disk.Stored)
}

// runLivenessProbe kills a container whose probe has failed.
func (c *container) runLivenessProbe() {
	if behavior(&c.pod.Spec) != failsProbe || time.Since(c.node.SyncsAt) < (probeDelay+probeFailures)*time.Second {
		return
	}
	c.w.checkStop(c.v, "a liveness probe that Rollcall has deployed kills")
	c.exit(exitKilled, "terminated")
}

// mountVolumes corrects a wrong start script, copies the data to the claims, and consents to the restarts.
func (w *world) mountVolumes() bool {
	if w.Storage == history.WrongMount || w.network().Annotations[restartcheck.AcceptDataLossAnnotation] != "" {
		return false
	}
	if w.Storage.Ephemeral() {
		w.Storage = history.HiddenHome
	}
	if w.erased != nil {
		w.restoreBackup(w.erased)
	}
	w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-annotate"}, `{"metadata":{"annotations":{%q:%q}}}`, restartcheck.AcceptDataLossAnnotation, strings.Join(w.names, ","))
	return true
}
