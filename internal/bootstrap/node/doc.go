// Package node runs a chain's own program as a validator's node, in the image that the chain
// publishes: rollcall-node is its process there.
//
// It joins a new network, or a chain that exists: internal/bootstrap/join has what that takes.
//
// It guarantees that the program starts only with the key that its volume's signing state
// belongs to, or the one that the chain has put in its place, and on the chain that its blocks
// belong to; not while a peer shows a recent vote of the key above that signing state; and not
// with a key that the volume has handed over. Settings come from the pod. If the node fails with
// changed settings, the next start in the same pod uses the last settings that worked.
// Keys are in memory only. The node ends when the program ends, with its exit code.
//
// It doesn't guarantee that no second process has the key. The double-sign guard cannot see two
// processes that start within the same seconds, a signer that does not vote (for example while
// its validator is jailed), or any signer when no peer answers a volume that has signed. One
// StatefulSet with one key for each ordinal is what rules those out.
package node
