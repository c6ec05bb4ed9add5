package step

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// WaitLimit is the timeout of a wait that depends on blocks. It expires once the chain has produced Blocks blocks and
// at least MinDuration has elapsed. If the chain has stopped, or Blocks is 0, only MinDuration applies.
type WaitLimit struct {
	Blocks      int64
	MinDuration time.Duration
}

var waitLimitPattern = regexp.MustCompile(`^([1-9][0-9]{0,5}) blocks, at least (\S+)$`)

// UnmarshalText parses a duration such as 5m, or "20 blocks, at least 2m".
func (l *WaitLimit) UnmarshalText(b []byte) (err error) {
	text := string(b)
	var blocks int64
	if match := waitLimitPattern.FindStringSubmatch(text); match != nil {
		if blocks, err = strconv.ParseInt(match[1], 10, 64); err != nil {
			return err
		}
		text = match[2]
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration < 0 {
		return errors.New(`must be a duration such as 5m, or "20 blocks, at least 2m"`)
	}
	*l = WaitLimit{blocks, duration}
	return nil
}

// String returns the form that UnmarshalText parses.
func (l WaitLimit) String() string {
	if l.Blocks == 0 {
		return l.MinDuration.String()
	}
	return fmt.Sprintf("%d blocks, at least %s", l.Blocks, l.MinDuration)
}

// DurationFor converts the limit to a duration for a given block interval.
func (l WaitLimit) DurationFor(blockInterval time.Duration) time.Duration {
	return max(l.MinDuration, time.Duration(l.Blocks)*blockInterval)
}

// IsReached reports whether a wait has reached its limit.
func (l WaitLimit) IsReached(waited time.Duration, monitor *BlockMonitor) bool {
	if waited < l.MinDuration {
		return false
	}
	return l.Blocks == 0 || monitor.BlockCount() >= l.Blocks || monitor.ExpectsNoMoreBlocks()
}
