package fault

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// MapHints returns err with each hint replaced, usually by remedy.Advice.Map. It returns err itself if
// no hint changes.
func MapHints(err error, replace func(remedy.Advice) remedy.Advice) error {
	if err == nil {
		return nil
	}
	pieces, changed := piecesOf(err), false
	for i, p := range pieces {
		if p.isHint() {
			pieces[i].text = replace(p.text)
			changed = changed || pieces[i].text != p.text
		}
	}
	if !changed {
		return err
	}
	return &revisedError{err, slices.DeleteFunc(pieces, func(p piece) bool { return p.text.Empty() })}
}

// ReplaceHints replaces every hint of err with the given hint, for a caller that has more specific advice.
func ReplaceHints(err error, format string, args ...any) error {
	return MapHints(err, func(remedy.Advice) remedy.Advice { return remedy.New(format, args...) })
}

// revisedError wraps an error whose hints were replaced. Changing the hints in place would not update a
// message that fmt.Errorf has already formatted.
type revisedError struct {
	err    error
	pieces []piece
}

func (r *revisedError) Error() string { return join(r.pieces).String() }

func (r *revisedError) Unwrap() error { return r.err }
