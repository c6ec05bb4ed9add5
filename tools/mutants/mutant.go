package main

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
)

// span is a range of bytes in a file.
type span struct{ from, to int }

func (s span) contains(other span) bool { return s.from <= other.from && other.to <= s.to }

// mutant is one change of an expression or a statement.
type mutant struct {
	id   string
	file string // relative to the repository root
	// line and lastLine are those of the original, and function contains it, as in "Power.HasQuorum".
	line, lastLine int
	function       string
	// change names the operator, and original is the source text that it applies to.
	change, original string

	// format replaces the text at span. Its arguments are the ID and the texts of parts.
	span   span
	format string
	parts  []span
}

// String implements fmt.Stringer.
func (m *mutant) String() string {
	const width = 110
	text := []rune(m.original)
	if len(text) > width {
		text = append(text[:width], '…')
	}
	return fmt.Sprintf("%s %s:%d: %s: %s", m.id, m.file, m.line, m.change, string(text))
}

func (m *mutant) dir() string { return filepath.Dir(m.file) }

func oneLine(source []byte) string { return strings.Join(strings.Fields(string(source)), " ") }

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// identify gives mutants IDs that depend on neither their file nor their line, so that unrelated
// edits and moves keep them. Equal mutants in functions of one name are counted in order.
func identify(all []*mutant) {
	seen := map[string]int{}
	for _, m := range all {
		name := m.function[strings.Index(m.function, ".")+1:]
		key := strings.Join([]string{name, m.change, m.original}, "\n")
		seen[key]++
		m.id = digest(fmt.Sprint(key, "\n", seen[key]))[:8]
	}
}
