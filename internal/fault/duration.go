package fault

import (
	"slices"
	"time"
)

// roundDurations returns a copy of printf arguments in which measured durations are rounded for display: 1.234567s
// becomes 1.2s. A duration of whole milliseconds may be a user's setting, and is not rounded.
func roundDurations(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		duration, isDuration := arg.(time.Duration)
		switch {
		case !isDuration || duration%time.Millisecond == 0:
		case duration >= time.Second:
			args[i] = duration.Round(100 * time.Millisecond)
		case duration >= time.Millisecond:
			args[i] = duration.Round(time.Millisecond)
		}
	}
	return args
}
