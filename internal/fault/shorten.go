package fault

import "strings"

// Shorten cuts the middle out of a message of more than limit bytes, because its advice is at the end.
func Shorten(message string, limit int) string {
	const gap = " ... "
	if len(message) <= limit {
		return message
	}
	tail := (limit - len(gap)) / 2
	head := limit - len(gap) - tail
	// Drop a partial UTF-8 sequence: its replacement character could exceed the limit.
	return strings.ToValidUTF8(message[:head], "") + gap + strings.ToValidUTF8(message[len(message)-tail:], "")
}
