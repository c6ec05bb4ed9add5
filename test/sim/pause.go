package sim

// mayPause reports whether a user has accepted that the chain pauses for the stop of a validator by the
// current writer. The consent covers only a validator with a third of the power, and lasts until its
// restart is proven or rolled back. checkGap still bounds the pause.
func (w *world) mayPause(v *validator) bool {
	if w.writer != nil && w.writer.action.AllowPause && !w.quorum(w.chain.Validators(), func(other *validator, _ string) bool { return other.operator != v.operator }) {
		v.paused = true
	}
	if v.paused {
		w.exempt("halt: the user has accepted a pause for this restart")
	}
	return v.paused
}
