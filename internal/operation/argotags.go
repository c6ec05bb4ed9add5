package operation

import "strings"

// Argo has no escape sequence, and expands a parameter's value again after each substitution. An
// invisible character after each opening brace hides the tags from Argo. A step of an earlier
// release keeps that character, which changes no visible text.
const brace, hiddenBrace = "{", "{\u2060"

// HideTags returns a value in which Argo finds no tag such as {{workflow.name}}.
func HideTags(value string) string {
	if !strings.Contains(value, brace+brace) {
		return value
	}
	return strings.ReplaceAll(value, brace, hiddenBrace)
}

// RestoreTags is the inverse of HideTags.
func RestoreTags(value string) string { return strings.ReplaceAll(value, hiddenBrace, brace) }
