package profile

import (
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// pasteMistakes are errors that appear when YAML is copied from a web page or a chat. The YAML parser's messages do
// not identify them.
var pasteMistakes = []struct {
	pattern       *regexp.Regexp
	cause, advice string
}{
	{regexp.MustCompile("^\\s*(```|~~~)"), "is a Markdown code fence", "remove the fences before and after the YAML"},
	{regexp.MustCompile(`^ *\t\s*[^\s#]`), "is indented with a tab", "indent with spaces"},
	{regexp.MustCompile(`^[^#"']*[\x{A0}\x{2007}\x{202F}]`), "has a no-break space", "replace each no-break space with a normal space"},
	{regexp.MustCompile(`^[^#"']*[\x{200B}\x{2060}]`), "has a zero-width space", "type that line again"},
}

// findPasteMistake returns an error for the first paste mistake in text, or nil. Call it only after parsing has failed,
// because a valid profile may have these characters in a value.
func findPasteMistake(text []byte, source string) error {
	for i, line := range strings.Split(string(text), "\n") {
		for _, mistake := range pasteMistakes {
			if mistake.pattern.MatchString(line) {
				return fault.New(fault.Config, "%s is not a valid profile", source).Because("line %d %s", i+1, mistake.cause).WithAdvice("%s", mistake.advice)
			}
		}
	}
	return nil
}
