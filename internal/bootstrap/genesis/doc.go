// Package genesis creates a new chain. It generates a consensus key, a node key and an operator
// mnemonic for each validator, and builds the genesis from the default genesis that the chain
// binary's `init` command writes.
//
// It edits the genesis JSON of the Cosmos SDK modules auth, bank, staking and genutil, and needs neither the SDK nor
// the chain's code. It does not validate other modules; the Kubernetes Job that creates the genesis runs the chain
// binary for that.
package genesis
