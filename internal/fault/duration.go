package fault

import (
	"slices"
	"time"
)

// roundDurations rounds the measured durations among the arguments of a format. A duration of whole
// milliseconds may be a user's setting, and stays as it is.
func roundDurations(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		d, isDuration := arg.(time.Duration)
		switch {
		case !isDuration || d%time.Millisecond == 0:
		case d >= time.Second:
			args[i] = d.Round(100 * time.Millisecond)
		case d >= time.Millisecond:
			args[i] = d.Round(time.Millisecond)
		}
	}
	return args
}
