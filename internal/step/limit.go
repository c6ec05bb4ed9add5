package step

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// Limit bounds a wait for something that takes blocks: it is over when the chain has
// made so many of them, and not before Floor. A wait for a chain that makes none is
// over at Floor. Without Blocks it is a plain duration.
type Limit struct {
	Blocks int64
	Floor  time.Duration
}

var limitForm = regexp.MustCompile(`^([1-9][0-9]{0,5}) blocks, at least (\S+)$`)

// UnmarshalText takes a duration such as 5m, or "20 blocks, at least 2m".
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

// String is what UnmarshalText takes.
func (l Limit) String() string {
	if l.Blocks == 0 {
		return l.Floor.String()
	}
	return fmt.Sprintf("%d blocks, at least %s", l.Blocks, l.Floor)
}

// At is the limit as a duration, for a chain whose blocks take so long each.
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
