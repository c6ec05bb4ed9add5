package operation

import "strings"

// Argo Workflows replaces tags such as {{workflow.name}} even inside a parameter's value, and has no escape sequence. To pass user text
// unchanged, an invisible character is inserted after each opening brace, and the receiving container removes it. A container of an earlier
// Rollcall release keeps that character, which changes no visible text.
const brace, hiddenBrace = "{", "{\u2060"

// EscapeArgoTags returns a value in which Argo finds no tag such as {{workflow.name}}.
func EscapeArgoTags(value string) string {
	if !strings.Contains(value, brace+brace) {
		return value
	}
	return strings.ReplaceAll(value, brace, hiddenBrace)
}

// UnescapeArgoTags is the inverse of EscapeArgoTags.
func UnescapeArgoTags(value string) string { return strings.ReplaceAll(value, hiddenBrace, brace) }
