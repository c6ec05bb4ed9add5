package step

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// Limit is the timeout of a wait that depends on blocks. It expires once the chain has produced Blocks blocks and at
// least Floor has elapsed. If the chain has stopped, or Blocks is 0, it expires after Floor.
type Limit struct {
	Blocks int64
	Floor  time.Duration
}

var limitForm = regexp.MustCompile(`^([1-9][0-9]{0,5}) blocks, at least (\S+)$`)

// UnmarshalText parses a duration such as 5m, or "20 blocks, at least 2m".
func (l *Limit) UnmarshalText(b []byte) (err error) {
	text := string(b)
	var blocks int64
	if m := limitForm.FindStringSubmatch(text); m != nil {
		if blocks, err = strconv.ParseInt(m[1], 10, 64); err != nil {
			return err
		}
		text = m[2]
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return errors.New(`must be a duration such as 5m, or "20 blocks, at least 2m"`)
	}
	*l = Limit{blocks, d}
	return nil
}

// String returns the form that UnmarshalText parses.
func (l Limit) String() string {
	if l.Blocks == 0 {
		return l.Floor.String()
	}
	return fmt.Sprintf("%d blocks, at least %s", l.Blocks, l.Floor)
}

// At converts the limit to a duration for a given block interval.
func (l Limit) At(interval time.Duration) time.Duration {
	return max(l.Floor, time.Duration(l.Blocks)*interval)
}

// Over reports whether a wait has reached its limit.
func (l Limit) Over(waited time.Duration, p *Pulse) bool {
	if waited < l.Floor {
		return false
	}
	return l.Blocks == 0 || p.Blocks() >= l.Blocks || p.Ended()
}
