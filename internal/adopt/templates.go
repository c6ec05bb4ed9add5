package adopt

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// commonTemplate returns the name template that produces the largest number of the given names. For example, for the Secrets validator-0-keys
// and validator-1-keys it returns "{pod}-keys". It returns an empty string if no template fits.
//
// values holds one name for each validator, by ordinal (the validator's index in the network). If allowConstant is true, a name that several
// validators share also counts as a template.
func commonTemplate(layout roster.Layout, ordinals []int, values map[int]string, allowConstant bool) (best string) {
	placeholders := []string{"{pod}", "{ordinal}", "{id}"}
	if layout.HasNamedValidators() { // validators are listed by name, so their ordinals may change
		placeholders = []string{roster.NamePlaceholder}
	}
	bestMatches, tried := 0, map[string]bool{}
	try := func(template string, minMatches int) {
		if tried[template] {
			return
		}
		tried[template] = true
		matches := len(slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool {
			return values[ordinal] == "" || layout.ExpandPlaceholders(template, ordinal) != layout.ExpandPlaceholders(values[ordinal], ordinal)
		}))
		if matches > bestMatches && matches >= minMatches {
			best, bestMatches = template, matches
		}
	}
	const minMatchesForPattern, minMatchesForConstant = 1, 2
	for _, ordinal := range ordinals {
		for _, placeholder := range placeholders {
			for _, template := range substitutions(values[ordinal], layout.ExpandPlaceholders(placeholder, ordinal), placeholder) {
				try(template, minMatchesForPattern)
			}
		}
		if allowConstant {
			try(values[ordinal], minMatchesForConstant)
		}
	}
	return best
}

// continuesToken reports whether the character neighbor, which is next to c, belongs to the same number, word or placeholder as c. For
// example, the "0" in "node-10" continues the "1", so that "1" is not an occurrence of the ordinal 1.
func continuesToken(c, neighbor byte) bool {
	isDigit := func(b byte) bool { return b >= '0' && b <= '9' }
	isLetter := func(b byte) bool { return b >= 'a' && b <= 'z' }
	if isDigit(c) {
		return isDigit(neighbor)
	}
	isBrace := neighbor == '{' || neighbor == '}'
	return isLetter(c) && (isLetter(neighbor) || isBrace)
}

// substitutions returns one copy of text for each occurrence of word, with that occurrence replaced. It ignores an
// occurrence within a longer word, a longer number or a placeholder.
func substitutions(text, word, replacement string) (all []string) {
	for start := range len(text) {
		end := start + len(word)
		if !strings.HasPrefix(text[start:], word) {
			continue
		}
		startsToken := start == 0 || !continuesToken(word[0], text[start-1])
		endsToken := end == len(text) || !continuesToken(word[len(word)-1], text[end])
		if startsToken && endsToken {
			all = append(all, text[:start]+replacement+text[end:])
		}
	}
	return all
}
