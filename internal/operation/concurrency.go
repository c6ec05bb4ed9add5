package operation

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// RestartLimit is the maximum number of validators that restart concurrently, or AutoRestartLimit. It is the value of --at-once. A number
// below 1 counts as 1.
type AtOnce int

// AutoRestartLimit sets no fixed limit: as many validators restart together as the chain can lose without losing its quorum.
const Auto AtOnce = math.MaxInt32

const autoWord = "auto"

// UnmarshalText accepts a whole number or "auto".
func (l *AtOnce) UnmarshalText(b []byte) error {
	text := strings.TrimSpace(string(b))
	if strings.EqualFold(text, autoWord) {
		*l = Auto
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return errors.New("must be a whole number or " + autoWord)
	}
	*l = AtOnce(n)
	return nil
}

func (l *AtOnce) String() string {
	if *l == Auto {
		return autoWord
	}
	return strconv.Itoa(int(*l))
}

// Set implements pflag.Value.
func (l *AtOnce) Set(text string) error { return l.UnmarshalText([]byte(text)) }

// Type implements pflag.Value.
func (*AtOnce) Type() string { return "N|" + autoWord }
