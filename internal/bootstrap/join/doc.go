// Package join finds out what a node needs to join a chain that exists: the chain's genesis,
// a block to trust, and peers to begin with.
//
// It guarantees that a genesis is the plain file of that very chain, and that a block is
// trusted only if all the nodes that were named tell the same one. It doesn't guarantee that
// these nodes are honest: two of one owner may agree on anything.
package join
