package sim

import (
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the faults that no restart ends, and the commands that end them.

const (
	// fixedTag marks an image whose binary does not panic.
	fixedTag    = "-fixed"
	panicNotice = 3 // blocks
)

func fixed(p *corev1.PodSpec) bool { return strings.Contains(cluster.Main(p).Image, fixedTag) }

// injectDamage injects a fault that no restart ends.
func (w *world) injectDamage(a history.Action, v *validator) {
	if a.Kind == history.PanicSoon {
		if w.chain.PanicHeight == 0 {
			w.chain.PanicHeight = w.chain.Height() + panicNotice
			w.extendFaults(panicNotice * time.Second)
		} else {
			w.noTarget = true
		}
		return
	}
	p, c := v.cluster.Pod(v.pod), v.container
	if p == nil || !c.running() || !c.node.Synced {
		w.noTarget = true
		return
	}
	w.stoppedByFault(v, 0, visibleOnChain)
	v.recordWhile(damagedData, w.lacksData)
	switch a.Kind {
	case history.CorruptData:
		v.disk.Damage = "failed to load latest version"
		c.exit(exitFailure, v.disk.Damage)
	case history.Diverge:
		v.disk.Damage, v.disk.Diverged = "wrong Block.Header.AppHash", true
		c.node.Failure = v.disk.Damage
	case history.LoseVolume:
		c.exit(exitFailure, "the volume is gone")
		v.cluster.RecreateClaim(claimOf(v))
		v.cluster.Evict(p)
		v.loseVolume()
		v.claimState = claimState{}
	}
}

// recoveryCommand makes a job run resync or recover.
func (w *world) recoveryCommand(j *job, a history.Action, v *validator) {
	if a.Kind != history.Recover && a.Kind != history.RecoverImage {
		j.common.Operation, j.variables["Yes"], j.variables["Snapshot"] = operation.Resync, true, archiveOf(a)
		// A command that finds a resync unfinished asks for its completion.
		if t := w.entry(v).Transition; t == nil || t.Kind != v1alpha1.TransitionResync {
			v.requestedAt = time.Now()
		}
		v.resyncRequested, j.dataAfter = true, v.requestedAt
		return
	}
	j.common.Operation, w.mayRoll = operation.Recover, true
	if a.Kind == history.RecoverImage {
		j.variables["Image"] = w.currentImage() + fixedTag
	} else if !w.rolledBack { // without an image, the command is the request for an untried pod template
		w.requested = append(w.requested, w.template.edits)
	}
}

// recovering reports whether a recovery has recorded the validator's restart.
func (w *world) recovering(v *validator) bool {
	t := w.entry(v).Transition
	return t != nil && t.Kind == v1alpha1.TransitionRecover
}

// checkRecovered checks a resync or a recovery that has exited 0.
func (w *world) checkRecovered(j *job, a history.Action, began time.Time) {
	v := w.validators[a.Validator]
	switch {
	case j.common.Operation == operation.Resync && !v.replacedAt.After(j.dataAfter):
		w.violate(Proven, "%s exits 0, but the data of %s was not replaced", j.name, v.name)
	case j.common.Operation == operation.Recover && w.lastBlock.Before(began):
		w.violate(Proven, "%s exits 0 without a new block", j.name)
	}
}

// unfixed names a pod that a recovery has restarted without its image.
func (w *world) unfixed(j *job) string {
	for _, v := range j.restarted {
		if p := v.cluster.Pod(v.pod); p != nil && !fixed(&p.Spec) {
			return fmt.Sprintf("pod %s lacks the image", p.Name)
		}
	}
	return ""
}
