package chain

import "context"

// Downtime describes how close a validator is to being jailed. The chain counts the missed blocks in a sliding window
// of recent blocks.
type Downtime struct {
	Missed  int64 // blocks of the window that the validator did not sign
	Allowed int64 // blocks of the window that it may miss without being jailed
	Window  int64 // length of the window, in blocks
}

// RemainingMisses returns the number of further blocks that the validator may miss.
func (d Downtime) RemainingMisses() int64 { return max(0, d.Allowed-d.Missed) }

// LongestOutage returns how many consecutive blocks a validator may miss, if it also misses a share of the window's
// other blocks in normal operation. usualMissRate is that share, from 0 to 1.
//
// For example, with a window of 100 blocks, 50 allowed misses and a rate of 0.2, the result is at most 37: the
// validator also misses a fifth of the other 63 blocks. RemainingMisses alone can be too high, because Missed does not
// yet show the usual misses of a validator that has been active for less than a whole window.
func (d Downtime) LongestOutage(usualMissRate float64) int64 {
	outage := (float64(d.Allowed) - usualMissRate*float64(d.Window)) / (1 - usualMissRate)
	return min(d.RemainingMisses(), int64(max(0, outage)))
}

// DowntimeReporter is an Adapter of a chain that reports how many blocks a validator has missed.
type DowntimeReporter interface {
	Downtime(ctx context.Context, id Identity) (Downtime, error)
}
