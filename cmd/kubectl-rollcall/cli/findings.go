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
			i = len(groups)
			groups = append(groups, findingGroup{fixes: s.fixes})
		}
		groups[i].messages = append(groups[i].messages, s.text())
	}
	return groups
}

// mergedMessage represents messages that differ only in one name, such as that of a validator.
type mergedMessage struct {
	message string   // the first of the messages
	name    string   // the word of message that varies
	others  []string // the names in the other messages
	fixes   []string
}

func (s *mergedMessage) text() string {
	if len(s.others) == 0 {
		return s.message
	}
	return s.message + " (likewise " + strings.Join(s.others, ", ") + ")"
}

func mergeSimilar(findings []finding) (all []*mergedMessage) {
	for _, f := range findings {
		i := slices.IndexFunc(all, func(s *mergedMessage) bool { return s.absorb(f.message) })
		if i < 0 {
			i = len(all)
			all = append(all, &mergedMessage{message: f.message})
		}
		all[i].fixes = appendNew(all[i].fixes, f.fix)
	}
	return all
}

// absorb merges a message into s if the two are equal or differ only in one name. It reports whether it did.
func (s *mergedMessage) absorb(message string) bool {
	words := func(text string) []string {
		return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` ,:;()"'`, r) })
	}
	own, other := words(s.message), words(message)
	if message == s.message || len(own) != len(other) {
		return message == s.message
	}
	for i, name := range own {
		isNumber := name[0] >= '0' && name[0] <= '9'
		mayVary := !isNumber && (s.name == "" || s.name == name)
		if name != other[i] && mayVary && replaceName(s.message, name, other[i]) == message {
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
