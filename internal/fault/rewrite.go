package fault

import "strings"

// RewriteHints returns err with rewrite applied to each of its hints. Other text is unchanged.
func RewriteHints(err error, rewrite func(hint string) string) error {
	var pairs []string
	for _, hint := range hints(err) {
		if changed := rewrite(hint); changed != hint {
			pairs = append(pairs, hint, changed)
		}
	}
	if pairs == nil {
		return err
	}
	return &rewrittenError{err, strings.NewReplacer(pairs...)}
}

// rewrittenError replaces hints in the text of an error. Changing them in place would not reach
// the text that fmt.Errorf has already formatted.
type rewrittenError struct {
	err   error
	hints *strings.Replacer
}

func (r *rewrittenError) Error() string { return r.hints.Replace(r.err.Error()) }

func (r *rewrittenError) Unwrap() error { return r.err }
