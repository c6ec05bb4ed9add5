package remedy

import (
	"strings"
	"unicode"
)

// Attach rebuilds Advice from the results of Advice.String and Advice.Commands, the form in which advice is
// stored. It omits a command that does not occur in the text: the text may have been shortened, or replaced by
// a release that stores no commands. The result always has the given text.
func Attach(text string, commands []Command) Advice {
	rendered := make([]string, len(commands))
	for i, c := range commands {
		rendered[i] = c.String()
	}
	var parts []part
	for {
		// Find the earliest command in the remaining text. Of several at the same position, take the longest.
		first, at := -1, len(text)
		for i, words := range rendered {
			j := indexWords(text, words)
			if j < 0 {
				continue
			}
			if j < at || j == at && len(words) > len(rendered[first]) {
				first, at = i, j
			}
		}
		parts = append(parts, part{text: text[:at]})
		if first < 0 {
			return fromParts(parts)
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
		end += at + len(words)
		if end == len(text) || unicode.IsSpace(rune(text[end])) || strings.ContainsRune(",;:)", rune(text[end])) {
			return end - len(words)
		}
	}
	return -1
}
