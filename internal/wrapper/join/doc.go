// Package join fetches what a node needs to join an existing chain: the genesis, a trusted block,
// initial peers, and a snapshot archive.
//
// It guarantees that the genesis has the expected chain ID, that every checksum in an archive is verified, and that a
// block is trusted only if all specified nodes report the same hash. It does not guarantee that those nodes are honest:
// two nodes run by the same company can agree on a false block.
package join
