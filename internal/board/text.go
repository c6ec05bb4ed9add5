package board

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// maxTextLength limits text from an external source. It is large enough for a message of the ValidatorNetwork's
// status.
const maxTextLength = 1024

// errorSentence formats an error for the page.
func errorSentence(err error) string { return asSentence(step.ErrorLine(err)) }

// asSentence sanitizes and shortens external text, and ends it with a period.
func asSentence(s string) string {
	s = fault.TruncateMiddle(textfile.Line(s), maxTextLength)
	if s == "" || strings.HasSuffix(s, ".") {
		return s
	}
	return s + "."
}

func capitalize(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	if size == 0 {
		return s
	}
	return string(unicode.ToUpper(first)) + s[size:]
}

// formatShare formats a fraction as a percentage. It returns an empty string for zero.
func formatShare(part, whole int64) string {
	switch percent := 100 * float64(part) / float64(max(whole, 1)); {
	case percent == 0:
		return ""
	case percent < .1:
		return "under 0.1 %"
	case percent < 1:
		return fmt.Sprintf("%.1f %%", percent)
	default:
		return fmt.Sprintf("%.0f %%", percent)
	}
}

// formatDuration formats a duration with a single unit.
func formatDuration(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 100*time.Minute:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// formatBlockInterval formats the time between blocks.
func formatBlockInterval(d time.Duration) string {
	if d < 100*time.Second {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}

// pluralize returns singular if count is 1, and plural otherwise.
func pluralize(count int, singular, plural string) string {
	if count == 1 {
		return singular
	}
	return plural
}

// joinNames joins names with a conjunction. It shortens five or more names to the first three and a count.
func joinNames(names []string, conjunction string) string {
	if omitted := len(names) - 3; omitted > 1 {
		return strings.Join(names[:3], ", ") + fmt.Sprintf(" and %d more", omitted)
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}
