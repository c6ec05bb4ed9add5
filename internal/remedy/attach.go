package remedy

import (
	"strings"
	"unicode"
)

// Attach is the inverse of Advice.String and Advice.Commands, for advice that was stored or sent in that
// form. It leaves out a command that the text lacks: the text may have been shortened, or replaced by a
// release that stores no commands. The result always has the given text.
func Attach(text string, commands []Command) Advice {
	rendered := make([]string, len(commands))
	for i, c := range commands {
		rendered[i] = c.String()
	}
	var parts []part
	for {
		first, at := -1, len(text)
		for i, words := range rendered {
			if j := indexWords(text, words); j >= 0 && (j < at || j == at && len(words) > len(rendered[first])) {
				first, at = i, j
			}
		}
		if parts = append(parts, part{text: text[:at]}); first < 0 {
			return of(parts)
		}
		parts = append(parts, commands[first].Advice().parts()...)
		text = text[at+len(rendered[first]):]
	}
}

// indexWords is strings.Index, but does not find validator-1 in validator-10.
func indexWords(text, words string) int {
	for end := 0; words != ""; {
		at := strings.Index(text[end:], words)
		if at < 0 {
			break
		}
		if end += at + len(words); end == len(text) || unicode.IsSpace(rune(text[end])) || strings.ContainsRune(",;:)", rune(text[end])) {
			return end - len(words)
		}
	}
	return -1
}
