// Package join fetches what a node needs to join an existing chain: the genesis, a trusted block,
// and initial peers.
//
// It guarantees that the genesis is an uncompressed file with the expected chain ID, and that a
// block is trusted only if all specified nodes report the same hash. It does not guarantee that
// those nodes are honest: two nodes run by one operator can agree on a false block.
package join
