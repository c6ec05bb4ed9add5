// Package genesis makes a new chain: a consensus key, a node key and an operator's words for
// each validator, and the genesis that they start from, out of the one that the chain's own
// program writes by `init`.
//
// It knows the modules auth, bank, staking and genutil of the Cosmos SDK by the JSON of their
// genesis, and needs neither the SDK nor the chain's code. It doesn't judge the rest: whether
// the chain starts from it, only the chain can say.
package genesis
