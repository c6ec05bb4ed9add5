// Package cometbft changes the validator set of CometBFT applications that accept the
// validator-update transactions of CometBFT's kvstore:
//
//	val=ed25519!BASE64KEY!POWER
//
// Such a chain has no accounts, funds, transaction signatures or unbonding: any client that can
// reach a node's RPC can change the set. Use it only for local and test networks.
//
// The application does almost no validation, and an update that CometBFT rejects halts every node
// permanently. The adapter refuses such updates before it sends anything: a key of the wrong size
// or type, the removal of an unknown validator or of the last validator, two changes of one
// validator in a block, and more power than the protocol allows.
//
// Guarantees:
//   - Stake and Unstake read the application's validator list first, and return when the transaction
//     is in a block.
//   - A validator has one change at a time. The adapter waits for the previous change to take
//     effect, and for other clients' transactions in the mempools.
//   - Repeating a change that is not in a block yet produces the same bytes, so an interrupted operation sends no
//     second transaction. If the same change is made again later, the power gets more leading zeros, because a node
//     rejects duplicate transactions.
//   - An application that does not answer the ABCI query /val as kvstore does is refused.
//
// The adapter does not protect against another process that changes the same validator
// concurrently; Rollcall's lock does. Nodes must index transactions (tx_index.indexer = "kv", the
// default).
//
// ConsensusOnlyAdapter is for any other CometBFT application. It only reads the consensus set.
package cometbft
