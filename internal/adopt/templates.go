package adopt

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/roster"
)

// commonTemplate returns the name template that yields the most of the values, which are given by
// ordinal; empty if there is none. With constant, a value that several validators share counts too.
func commonTemplate(order roster.Order, ordinals []int, values map[int]string, constant bool) (best string) {
	placeholders := []string{"{pod}", "{ordinal}", "{id}"}
	if order.Named() { // a position in the list may change
		placeholders = []string{roster.NamePlaceholder}
	}
	most, tried := 0, map[string]bool{}
	try := func(template string, least int) {
		if tried[template] {
			return
		}
		tried[template] = true
		fits := len(slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool {
			return values[o] == "" || order.Expand(template, o) != order.Expand(values[o], o)
		}))
		if fits > most && fits >= least {
			best, most = template, fits
		}
	}
	for _, o := range ordinals {
		for _, placeholder := range placeholders {
			for _, template := range substitutions(values[o], order.Expand(placeholder, o), placeholder) {
				try(template, 1)
			}
		}
		if constant {
			try(values[o], 2)
		}
	}
	return best
}

// substitutions returns text with each occurrence of a word replaced, one at a time. Part of a
// longer word or number, or of a placeholder, is no occurrence.
func substitutions(text, word, replacement string) (all []string) {
	sameKind := func(a, b byte) bool {
		return a >= '0' && a <= '9' && b >= '0' && b <= '9' || a >= 'a' && a <= 'z' && (b >= 'a' && b <= 'z' || b == '{' || b == '}')
	}
	for start := range len(text) {
		end := start + len(word)
		if strings.HasPrefix(text[start:], word) && (start == 0 || !sameKind(word[0], text[start-1])) && (end == len(text) || !sameKind(word[len(word)-1], text[end])) {
			all = append(all, text[:start]+replacement+text[end:])
		}
	}
	return all
}
