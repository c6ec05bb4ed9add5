package diag

import (
	"fmt"
	"slices"
)

// Severity is how urgently a finding needs the user.
type Severity int

// The severities, from the lowest.
const (
	OK      Severity = iota // no problem was found
	Info                    // worth knowing, but needs no fix
	Absent                  // something optional is missing, or a validator takes no part in consensus
	Unknown                 // the check could not be made, usually for lack of permission
	Warning                 // a risk, which may hinder a later operation
	Failed                  // a problem that the user must fix; an operation that depends on the check is refused
)

// severityNames are the documented values of "result" in the output of doctor.
var severityNames = []string{OK: "ok", Info: "differs", Absent: "none", Unknown: "unknown", Warning: "warning", Failed: "WRONG"}

func (s Severity) String() string { return severityNames[s] }

// MarshalText implements encoding.TextMarshaler.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Severity) UnmarshalText(text []byte) error {
	i := slices.Index(severityNames, string(text))
	if i < 0 {
		return fmt.Errorf("unknown result %q", text)
	}
	*s = Severity(i)
	return nil
}
