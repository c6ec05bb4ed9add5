package chain

import "time"

// This file detects that a chain was reset or rolled back, so that a node's data belongs to an abandoned history.

// HistoryComparison is the result of comparing a node's last block with the blocks of another node.
type HistoryComparison int

// The results of CompareHistory.
const (
	// UnknownHistory means that the comparison is inconclusive, or that the other node is the one whose blocks are from
	// before a reset.
	UnknownHistory HistoryComparison = iota
	// SameHistory means that the other node has the same block.
	SameHistory
	// NewerHistory means that the other node has blocks that were produced later, at the same or a lower height,
	// because the chain was reset or rolled back.
	NewerHistory
)

// CompareHistory compares the last block of node with the blocks of other. Both are nodes of a CometBFT chain.
// otherBlockTime returns the time of a block that other has below its latest height.
//
// A reset can keep the chain ID, the genesis and the keys, so only the blocks differ. Within one history, block times
// increase with the height. If other has a later time at the same height or at a lower height, its blocks must
// therefore belong to a newer history. Hashes would not do: they cannot be compared across heights, and do not show
// which history came first.
func CompareHistory(node, other Node, otherBlockTime func(height int64) (time.Time, error)) HistoryComparison {
	noBlock := node.Height == 0 || node.BlockTime.IsZero() || other.Height == 0
	if noBlock || other.Earliest > node.Height {
		return UnknownHistory
	}
	otherTime := other.BlockTime
	if other.Height > node.Height {
		var err error
		otherTime, err = otherBlockTime(node.Height)
		if err != nil {
			return UnknownHistory
		}
	}
	switch {
	case otherTime.After(node.BlockTime):
		return NewerHistory
	case other.Height >= node.Height && otherTime.Equal(node.BlockTime):
		return SameHistory
	}
	return UnknownHistory
}
