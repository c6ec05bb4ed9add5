package fault

import "strings"

// TruncateMiddle shortens a message to limit bytes by removing its middle. The end is kept because error messages end
// with the advice for the user.
func TruncateMiddle(message string, limit int) string {
	const gap = " ... "
	if len(message) <= limit {
		return message
	}
	tail := (limit - len(gap)) / 2
	head := limit - len(gap) - tail
	// The cuts may split a UTF-8 sequence. Drop the partial bytes, because a replacement character could exceed the
	// limit.
	return strings.ToValidUTF8(message[:head], "") + gap + strings.ToValidUTF8(message[len(message)-tail:], "")
}
