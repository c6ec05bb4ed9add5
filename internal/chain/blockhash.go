package chain

import (
	"context"
	"time"
)

// BlockHashReporter is an Observer that reports block hashes, which distinguish two chains with the same chain ID.
type BlockHashReporter interface {
	// BlockHash returns the hash and the time of a block below the node's latest height. It never
	// answers from a cache. The error is ErrPruned if the node lacks the block.
	BlockHash(ctx context.Context, endpoint Endpoint, height int64) (hash string, blockTime time.Time, err error)
}
