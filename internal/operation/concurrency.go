package operation

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// AtOnce is the maximum number of concurrent restarts, or Auto. A number below 1 counts as 1.
type AtOnce int

// Auto leaves the number of concurrent restarts to the quorum rules.
const Auto AtOnce = math.MaxInt32

const autoWord = "auto"

// UnmarshalText accepts a whole number or "auto".
func (a *AtOnce) UnmarshalText(b []byte) error {
	text := strings.TrimSpace(string(b))
	if strings.EqualFold(text, autoWord) {
		*a = Auto
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return errors.New("must be a whole number or " + autoWord)
	}
	*a = AtOnce(n)
	return nil
}

func (a *AtOnce) String() string {
	if *a == Auto {
		return autoWord
	}
	return strconv.Itoa(int(*a))
}

// Set implements pflag.Value.
func (a *AtOnce) Set(text string) error { return a.UnmarshalText([]byte(text)) }

// Type implements pflag.Value.
func (*AtOnce) Type() string { return "N|" + autoWord }
