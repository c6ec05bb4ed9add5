package operation

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// RestartLimit is the maximum number of validators that restart concurrently, or AutoRestartLimit. It is the value of --at-once. A number
// below 1 counts as 1.
type RestartLimit int

// AutoRestartLimit sets no fixed limit: as many validators restart together as the chain can lose without losing its quorum.
const AutoRestartLimit RestartLimit = math.MaxInt32

const autoWord = "auto"

// UnmarshalText accepts a whole number or "auto".
func (l *RestartLimit) UnmarshalText(b []byte) error {
	text := strings.TrimSpace(string(b))
	if strings.EqualFold(text, autoWord) {
		*l = AutoRestartLimit
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return errors.New("must be a whole number or " + autoWord)
	}
	*l = RestartLimit(n)
	return nil
}

func (l *RestartLimit) String() string {
	if *l == AutoRestartLimit {
		return autoWord
	}
	return strconv.Itoa(int(*l))
}

// Set implements pflag.Value.
func (l *RestartLimit) Set(text string) error { return l.UnmarshalText([]byte(text)) }

// Type implements pflag.Value.
func (*RestartLimit) Type() string { return "N|" + autoWord }
