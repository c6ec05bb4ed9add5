package chain

import "context"

// Downtime is a validator's position in the window over which the chain counts missed blocks.
type Downtime struct {
	Missed  int64 // blocks of the window that the validator did not sign
	Allowed int64 // blocks of the window that it may miss without being jailed
	Window  int64
}

// Left returns the number of further blocks that the validator may miss.
func (d Downtime) Left() int64 { return max(0, d.Allowed-d.Missed) }

// LongestOutage returns how many consecutive blocks a validator may miss if it also misses the share usualMisses
// (0 to 1) of the window's other blocks. Left can be too high for such a validator, because Missed includes
// all of its usual misses only after a whole window.
func (d Downtime) LongestOutage(usualMisses float64) int64 {
	outage := (float64(d.Allowed) - usualMisses*float64(d.Window)) / (1 - usualMisses)
	return min(d.Left(), int64(max(0, outage)))
}

// DowntimeReporter is an Adapter of a chain that reports how many blocks a validator has missed.
type DowntimeReporter interface {
	Downtime(ctx context.Context, id Identity) (Downtime, error)
}
