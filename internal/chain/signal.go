package chain

import "context"

// SignalledUpgrade is an upgrade that the validators have approved by announcing on chain ("signalling") that they are
// ready for an application version. It needs no halt: the new binary runs before Height, and changes the application
// version there by itself.
type SignalledUpgrade struct {
	Version uint64
	Height  int64 // 0 until enough voting power has signalled
}

// UpgradeSignalReporter is an Adapter of chains that may upgrade by signalling, as Celestia does.
type UpgradeSignalReporter interface {
	// SignalledUpgrade returns the pending upgrade. It fails on a chain without signalling.
	SignalledUpgrade(ctx context.Context, endpoint Endpoint) (SignalledUpgrade, error)
}
