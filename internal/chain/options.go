package chain

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// OptionParser parses an adapter's options (spec.chain.options), and collects every invalid option, so that the method
// Err can report them together.
type OptionParser struct {
	given, defaults map[string]string
	problems        []string
}

// NewOptionParser returns a parser for the given options. defaults must list every valid option, because any other
// option is reported as unknown.
func NewOptionParser(given, defaults map[string]string) *OptionParser {
	o := &OptionParser{given: given, defaults: defaults}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if _, ok := defaults[name]; !ok {
			o.problems = append(o.problems, fmt.Sprintf("unknown option %q (valid options: %s)",
				name, strings.Join(slices.Sorted(maps.Keys(defaults)), ", ")))
		}
	}
	return o
}

// Text returns an option, or its default.
func (o *OptionParser) Text(name string) string {
	if v, ok := o.given[name]; ok {
		return strings.TrimSpace(v)
	}
	return o.defaults[name]
}

// MarkInvalid records that an option is invalid. expected describes the valid values.
func (o *OptionParser) MarkInvalid(name, expected string) {
	o.problems = append(o.problems, fmt.Sprintf("%s %q is not %s", name, o.Text(name), expected))
}

// Number returns an option that is a whole number from low to high.
func (o *OptionParser) Number(name string, low, high int64) int64 {
	n, err := strconv.ParseInt(o.Text(name), 10, 64)
	if err != nil || n < low || n > high {
		o.MarkInvalid(name, fmt.Sprintf("a number from %d to %d", low, high))
	}
	return n
}

// Bool returns an option that is true or false.
func (o *OptionParser) Bool(name string) bool {
	b, err := strconv.ParseBool(o.Text(name))
	if err != nil {
		o.MarkInvalid(name, "true or false")
	}
	return b
}

// Duration returns an option that is a duration from one second to one day.
func (o *OptionParser) Duration(name string) time.Duration {
	d, err := time.ParseDuration(o.Text(name))
	if err != nil || d < time.Second || d > 24*time.Hour {
		o.MarkInvalid(name, "a duration from 1s to 24h")
	}
	return d
}

// Err returns a fault.Config that lists all problems, or nil.
func (o *OptionParser) Err() error {
	if o.problems == nil {
		return nil
	}
	return fault.New(fault.Config, "chain options: %s", strings.Join(o.problems, "; "))
}
