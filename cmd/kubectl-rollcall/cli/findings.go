package cli

import (
	"regexp"
	"slices"
	"strings"
)

// This file shortens the output of doctor and adopt. Many validators often have the same problem, so similar messages are merged. For example,
// "alice has no claim" and "bob has no claim" become "alice has no claim (likewise bob)".

// finding is a message about a problem, with the advice that fixes the problem. The advice may be empty.
type finding struct{ message, fix string }

// findingGroup is printed as its messages, followed by its fixes.
type findingGroup struct{ messages, fixes []string }

// groupFindings removes repetitions. Messages that differ in one name become one message, and
// messages with the same fixes become one group.
func groupFindings(findings []finding) (groups []findingGroup) {
	for _, merged := range mergeSimilar(findings) {
		i := slices.IndexFunc(groups, func(g findingGroup) bool { return len(merged.fixes) > 0 && slices.Equal(g.fixes, merged.fixes) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, findingGroup{fixes: merged.fixes})
		}
		groups[i].messages = append(groups[i].messages, merged.text())
	}
	return groups
}

// mergedMessage represents messages that differ only in one name, such as that of a validator.
type mergedMessage struct {
	message     string   // the first of the messages
	varyingName string   // the word of message that varies
	otherNames  []string // the names in the other messages
	fixes       []string
}

func (m *mergedMessage) text() string {
	if len(m.otherNames) == 0 {
		return m.message
	}
	return m.message + " (likewise " + strings.Join(m.otherNames, ", ") + ")"
}

func mergeSimilar(findings []finding) (merged []*mergedMessage) {
	for _, f := range findings {
		i := slices.IndexFunc(merged, func(m *mergedMessage) bool { return m.tryMerge(f.message) })
		if i < 0 {
			i = len(merged)
			merged = append(merged, &mergedMessage{message: f.message})
		}
		merged[i].fixes = appendUnique(merged[i].fixes, f.fix)
	}
	return merged
}

// tryMerge merges a message into m if the two are equal or differ only in one name. It reports whether it merged the message.
func (m *mergedMessage) tryMerge(message string) bool {
	words := func(text string) []string {
		return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` ,:;()"'`, r) })
	}
	firstWords, newWords := words(m.message), words(message)
	if message == m.message || len(firstWords) != len(newWords) {
		return message == m.message
	}
	for i, name := range firstWords {
		isNumber := name[0] >= '0' && name[0] <= '9'
		mayVary := !isNumber && (m.varyingName == "" || m.varyingName == name)
		if name != newWords[i] && mayVary && replaceName(m.message, name, newWords[i]) == message {
			m.varyingName, m.otherNames = name, appendUnique(m.otherNames, newWords[i])
			return true
		}
	}
	return false
}

// replaceName replaces a name, also in derived names such as NAME-data, but not inside a word.
func replaceName(text, name, replacement string) string {
	word, err := regexp.Compile(`\b` + regexp.QuoteMeta(name) + `\b`)
	if err != nil { // name may come from a quoted log, and may not be valid UTF-8
		return text
	}
	return word.ReplaceAllLiteralString(text, replacement)
}

// appendUnique appends text to list, unless text is empty or already in the list.
func appendUnique(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}
