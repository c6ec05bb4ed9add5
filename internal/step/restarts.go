package step

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// refuseRestarts refuses an operation that would restart a pod or change a key that Rollcall does
// not control. A run that resumes has only accepted work left.
func (s *Session) refuseRestarts() (err error) {
	op := s.Common.Operation
	if !operation.Of(op).Restarts || s.Common.Resume {
		return nil
	}
	var subjects roster.Ordinals
	for _, name := range s.Common.Names {
		o, _ := s.Order.Ordinal(name) // Choose has checked the names
		subjects = append(subjects, o)
	}
	if len(subjects) == 0 {
		subjects = s.Wanted
		// A roll may concern only the StatefulSets with a new template. Its plan decides.
		if op == operation.Roll && slices.ContainsFunc(subjects, func(o int) bool { return !s.Order.WatchOnly(o) }) {
			return nil
		}
	}
	for _, o := range subjects {
		err = cmp.Or(err, s.Order.RefuseRestart(o))
		if op == operation.Rotate || op == operation.Handover {
			err = cmp.Or(err, s.Order.RefuseKeyChange(o))
		}
	}
	return err
}
