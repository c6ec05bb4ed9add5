package cli

import (
	"regexp"
	"slices"
	"strings"
)

// finding is a message with its fix, which may be empty.
type finding struct{ message, fix string }

// findingGroup is printed as its messages, followed by its fixes.
type findingGroup struct{ messages, fixes []string }

// groupFindings removes repetitions. Messages that differ in one name become one message, and
// messages with the same fixes become one group.
func groupFindings(findings []finding) (groups []findingGroup) {
	for _, s := range mergeSimilar(findings) {
		i := slices.IndexFunc(groups, func(g findingGroup) bool { return len(s.fixes) > 0 && slices.Equal(g.fixes, s.fixes) })
		if i < 0 {
			i, groups = len(groups), append(groups, findingGroup{fixes: s.fixes})
		}
		groups[i].messages = append(groups[i].messages, s.text())
	}
	return groups
}

// similar is a message that also holds with other names in place of one name.
type similar struct {
	message, name string
	others, fixes []string
}

func (s *similar) text() string {
	if len(s.others) == 0 {
		return s.message
	}
	return s.message + " (likewise " + strings.Join(s.others, ", ") + ")"
}

func mergeSimilar(findings []finding) (all []*similar) {
	for _, f := range findings {
		i := slices.IndexFunc(all, func(s *similar) bool { return s.absorb(f.message) })
		if i < 0 {
			i, all = len(all), append(all, &similar{message: f.message})
		}
		all[i].fixes = appendNew(all[i].fixes, f.fix)
	}
	return all
}

// absorb adds a message if the replacement of one name turns s.message into it.
func (s *similar) absorb(message string) bool {
	words := func(text string) []string {
		return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` ,:;()"'`, r) })
	}
	own, other := words(s.message), words(message)
	if message == s.message || len(own) != len(other) {
		return message == s.message
	}
	for i, name := range own {
		isNumber := name[0] >= '0' && name[0] <= '9'
		if name != other[i] && !isNumber && (s.name == "" || s.name == name) && replaceName(s.message, name, other[i]) == message {
			s.name, s.others = name, appendNew(s.others, other[i])
			return true
		}
	}
	return false
}

// replaceName replaces a name, also in derived names such as NAME-data, but not inside a word.
func replaceName(text, name, other string) string {
	word, err := regexp.Compile(`\b` + regexp.QuoteMeta(name) + `\b`)
	if err != nil { // a quoted log may not be UTF-8
		return text
	}
	return word.ReplaceAllLiteralString(text, other)
}

// appendNew appends a text, unless it is empty or already in the list.
func appendNew(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}
