package fault

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// MapAdvice calls replace for each piece of advice in err and in the errors that it wraps, and returns an error with
// the results as its advice. It returns err itself if no advice changes.
func MapAdvice(err error, replace func(remedy.Advice) remedy.Advice) error {
	if err == nil {
		return nil
	}
	parts, changed := segmentsOf(err), false
	for i, part := range parts {
		if part.isAdvice() {
			parts[i].text = replace(part.text)
			changed = changed || parts[i].text != part.text
		}
	}
	if !changed {
		return err
	}
	return &replacedAdviceError{err, slices.DeleteFunc(parts, func(part segment) bool { return part.text.IsEmpty() })}
}

// ReplaceAdvice replaces every piece of advice in err, and in the errors that it wraps, with the formatted text. Use it
// in a caller that has more specific advice than the function that failed.
func ReplaceAdvice(err error, format string, args ...any) error {
	return MapAdvice(err, func(remedy.Advice) remedy.Advice { return remedy.New(format, args...) })
}

// replacedAdviceError wraps an error, and presents its message with different advice. The wrapped error cannot be
// changed in place, because an outer fmt.Errorf has already copied the old advice into its own message.
type replacedAdviceError struct {
	err      error
	segments []segment // the parts of the new message
}

func (r *replacedAdviceError) Error() string { return joinSegments(r.segments).String() }

func (r *replacedAdviceError) Unwrap() error { return r.err }
