package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/test/history"
)

// mayPause reports whether a user has accepted that the chain pauses for the stop of a validator by the
// current writer or its StatefulSet. The consent covers only a validator with a third of the power, or its last
// sentry, and lasts until the restart is proven or rolled back. checkGap still bounds the pause.
func (w *world) mayPause(v *validator) bool {
	stays := func(other *validator, _ string) bool {
		return other.operator != v.operator && !(w.isFollower(v.index) && w.cutOffBy(v, other))
	}
	if w.pauseAccepted(v) && !w.quorum(w.chain.Validators(), stays) {
		v.paused = true
	}
	if v.paused {
		w.exempt(acceptedPause)
	}
	return v.paused
}

// pauseAccepted reports whether the command that stops a validator has --allow-pause. A resync by a Job
// scales the StatefulSet, so that the deletion has no writer.
func (w *world) pauseAccepted(v *validator) bool {
	if w.writer != nil {
		return w.writer.action.AllowPause
	}
	return slices.ContainsFunc(w.jobs, func(j *job) bool {
		op := w.network().Status.LastOperation
		return j.action.Kind == history.ResyncByJob && j.action.AllowPause && j.action.Validator == v.index && op != nil && op.Run.Name == j.name
	})
}
