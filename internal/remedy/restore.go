package remedy

import (
	"strings"
	"unicode"
)

// RestoreAdvice rebuilds Advice (a message with suggested commands in it) from its stored form: the text from
// Advice.String, and the commands from Advice.Commands. The result always has the given text.
//
// A command that does not occur in the text is omitted. That happens if the text was shortened or overwritten.
func RestoreAdvice(text string, commands []Command) Advice {
	rendered := make([]string, len(commands))
	for i, command := range commands {
		rendered[i] = command.String()
	}
	var parts []part
	for {
		// Find the command that occurs first in the remaining text. If several start at the same offset, take the
		// longest.
		firstCommand, firstOffset := -1, len(text)
		for i, commandText := range rendered {
			offset := indexWholeWords(text, commandText)
			if offset < 0 {
				continue
			}
			if offset < firstOffset || offset == firstOffset && len(commandText) > len(rendered[firstCommand]) {
				firstCommand, firstOffset = i, offset
			}
		}
		parts = append(parts, part{text: text[:firstOffset]})
		if firstCommand < 0 {
			return fromParts(parts)
		}
		parts = append(parts, commands[firstCommand].Advice().parts()...)
		text = text[firstOffset+len(rendered[firstCommand]):]
	}
}

// indexWholeWords is like strings.Index, but the match must end at a word boundary: it does not find "validator-1" in
// "validator-10".
func indexWholeWords(text, phrase string) int {
	for end := 0; phrase != ""; {
		offset := strings.Index(text[end:], phrase)
		if offset < 0 {
			break
		}
		end += offset + len(phrase)
		if end == len(text) || unicode.IsSpace(rune(text[end])) || strings.ContainsRune(",;:)", rune(text[end])) {
			return end - len(phrase)
		}
	}
	return -1
}
