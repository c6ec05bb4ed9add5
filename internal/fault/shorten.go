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
	// A character that is cut in two would become a longer replacement.
	return strings.ToValidUTF8(message[:head], "") + gap + strings.ToValidUTF8(message[len(message)-tail:], "")
}
