package chain

import "time"

// History is the result of comparing a node's last block with the blocks of another node.
type History int

// The results of CompareHistory.
const (
	// UnknownHistory means that the comparison is inconclusive, or that the other node has the older history.
	UnknownHistory History = iota
	// SameHistory means that the other node has that block.
	SameHistory
	// NewerHistory means that the other node has replaced that block, because the chain was reset or rolled back.
	NewerHistory
)

// CompareHistory compares a node's last block with the blocks of another node of a CometBFT chain. timeAt returns
// the time of a block below the other node's last one.
//
// A reset can keep the chain ID, the genesis and the keys, so only the blocks differ. Block times increase with the
// height, so in one history no block at or below a height is later than the block at that height. Unlike a hash, the
// time can be compared across heights, and shows which history came first.
func CompareHistory(own, other Node, timeAt func(height int64) (time.Time, error)) History {
	noBlock := own.Height == 0 || own.BlockTime.IsZero() || other.Height == 0
	if noBlock || other.Earliest > own.Height {
		return UnknownHistory
	}
	at := other.BlockTime
	if other.Height > own.Height {
		var err error
		at, err = timeAt(own.Height)
		if err != nil {
			return UnknownHistory
		}
	}
	switch {
	case at.After(own.BlockTime):
		return NewerHistory
	case other.Height >= own.Height && at.Equal(own.BlockTime):
		return SameHistory
	}
	return UnknownHistory
}
