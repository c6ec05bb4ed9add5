package devnet

import (
	"cmp"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
)

// This file chooses the size of a devnet's volumes together with how many blocks and states its nodes keep.

const (
	// An empty block of the demo chain adds these bytes to a node's databases, plus a share for each validator. They include
	// a margin for keptStates. docs/reference/devnet-data.md has the measurement.
	bytesPerBlock, bytesPerValidator = 1400, 375
	// keptStates is low enough for rollcall-node to copy the application's database within seconds.
	keptStates = 20_000
	// headroom is the size of a volume divided by that of the retained data. The rest is for the index of block events,
	// for transactions, and for chains with more modules.
	headroom = 3

	defaultRetention = 7 * 24 * time.Hour
	// The default age limits of evidence are also the shortest retention. The SDK keeps that many blocks anyway, and
	// CometBFT never deletes the header of a block that was younger than that when it was pruned.
	evidenceBlocks, evidenceAge = 100_000, 48 * time.Hour

	// The default size is a multiple of storageStep, and suffices for at least plannedValidators. It thus rarely changes
	// with --accounts, which a claim template could not follow.
	storageStep       = 10 << 30
	plannedValidators = 16
)

// blocksIn returns how many blocks cover a duration. A block takes no less than the block time.
func (o *Options) blocksIn(d time.Duration) int64 {
	blockTime := cmp.Or(o.BlockTime, time.Second)
	return max(evidenceBlocks, int64((d+blockTime-1)/blockTime))
}

func blockBytes(validators int) int64 { return bytesPerBlock + bytesPerValidator*int64(validators) }

// storage returns the size of each node's volume.
func (o *Options) storage() *resource.Quantity {
	switch {
	case !o.Claim.Size.IsZero():
		return &o.Claim.Size
	case o.Join != nil:
		return resource.NewQuantity(200<<30, resource.BinarySI)
	}
	needed := headroom * o.blocksIn(defaultRetention) * blockBytes(max(plannedValidators, o.Accounts))
	return resource.NewQuantity((needed+storageStep-1)/storageStep*storageStep, resource.BinarySI)
}

// retainedBlocks returns the blocks of defaultRetention, or as many as fit into a smaller volume.
func (o *Options) retainedBlocks() int64 {
	fitting := o.storage().Value() / headroom / blockBytes(o.Accounts)
	return max(o.blocksIn(evidenceAge), min(o.blocksIn(defaultRetention), fitting))
}

// pruningSettings returns the lines of a devnet's app.toml that limit its data.
func (o *Options) pruningSettings() string {
	return fmt.Sprintf("min-retain-blocks = %d\npruning = \"custom\"\npruning-keep-recent = \"%d\"\npruning-interval = \"10\"\n",
		o.retainedBlocks(), keptStates)
}

// storageAdvice describes what a volume that is too small for defaultRetention holds.
func (o *Options) storageAdvice() []string {
	blocks := o.retainedBlocks()
	if blocks == o.blocksIn(defaultRetention) && blocks*blockBytes(o.Validators) <= o.storage().Value() {
		return nil
	}
	larger := *o
	larger.Claim = Claim{}
	effect := fmt.Sprintf("keep the blocks of %.0f hours", (time.Duration(blocks) * o.BlockTime).Hours())
	if fitting := o.storage().Value() / blockBytes(o.Validators); fitting < blocks {
		effect = fmt.Sprintf("are full after about %.0f hours, which halts the chain", (time.Duration(fitting) * o.BlockTime).Hours())
	}
	return []string{fmt.Sprintf("Volumes of %s %s. A new devnet without --storage gets %s, and keeps a week.", o.storage(), effect, larger.storage())}
}
