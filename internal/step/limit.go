package step

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// WaitLimit is the timeout of a wait that depends on blocks. It expires once the chain has produced Blocks blocks and
// at least MinDuration has elapsed. If the chain has stopped, or Blocks is 0, it expires after MinDuration.
type Limit struct {
	Blocks int64
	Floor  time.Duration
}

var limitForm = regexp.MustCompile(`^([1-9][0-9]{0,5}) blocks, at least (\S+)$`)

// UnmarshalText parses a duration such as 5m, or "20 blocks, at least 2m".
func (l *Limit) UnmarshalText(b []byte) (err error) {
	text := string(b)
	var blocks int64
	if match := limitForm.FindStringSubmatch(text); match != nil {
		if blocks, err = strconv.ParseInt(match[1], 10, 64); err != nil {
			return err
		}
		text = match[2]
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration < 0 {
		return errors.New(`must be a duration such as 5m, or "20 blocks, at least 2m"`)
	}
	*l = Limit{blocks, duration}
	return nil
}

// String returns the form that UnmarshalText parses.
func (l Limit) String() string {
	if l.Blocks == 0 {
		return l.Floor.String()
	}
	return fmt.Sprintf("%d blocks, at least %s", l.Blocks, l.Floor)
}

// DurationFor converts the limit to a duration for a given block interval.
func (l Limit) At(blockInterval time.Duration) time.Duration {
	return max(l.Floor, time.Duration(l.Blocks)*blockInterval)
}

// IsReached reports whether a wait has reached its limit.
func (l Limit) Over(waited time.Duration, monitor *Pulse) bool {
	if waited < l.Floor {
		return false
	}
	return l.Blocks == 0 || monitor.Blocks() >= l.Blocks || monitor.Ended()
}
