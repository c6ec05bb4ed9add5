package board

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// longest is how much of a foreign text is shown. A message of the ValidatorNetwork's status fits.
const longest = 1024

// text is an error for the page.
func text(err error) string { return sentence(step.Line(err)) }

// sentence makes one of a foreign text.
func sentence(s string) string {
	s = fault.Shorten(plain(s), longest)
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

// plain is a foreign text without the characters that nobody sees, some of which turn the
// text behind them around.
func plain(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cf, unicode.Cc) && r != '\u200d' && r != '\u200c' { // these two join letters
			return -1
		}
		return r
	}, s)
}

// share says what part of a whole something is.
func share(part, whole int64) string {
	switch p := 100 * float64(part) / float64(max(whole, 1)); {
	case p == 0:
		return ""
	case p < .1:
		return "under 0.1 %"
	case p < 1:
		return fmt.Sprintf("%.1f %%", p)
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}

// age is how long ago something was, in one number.
func age(d time.Duration) string {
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

// pace is how long a block takes.
func pace(d time.Duration) string {
	if d < 100*time.Second {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f min", d.Minutes())
}

// byNumber returns the form of a phrase for a number of subjects.
func byNumber(subjects int, singular, plural string) string {
	if subjects == 1 {
		return singular
	}
	return plural
}

// list joins names: of many the first three, and how many more there are.
func list(names []string, word string) string {
	if more := len(names) - 3; more > 1 {
		return strings.Join(names[:3], ", ") + fmt.Sprintf(" and %d more", more)
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " " + word + " " + names[last]
}
