package chain

import "time"

// History is how the blocks of another node relate to a node's last block.
type History int

// The relations.
const (
	// UnknownHistory means that the other node's blocks prove nothing, or that they are the older ones.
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
	if own.Height == 0 || own.BlockTime.IsZero() || other.Height == 0 || other.Earliest > own.Height {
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
