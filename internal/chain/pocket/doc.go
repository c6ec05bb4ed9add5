// Package pocket is the chain adapter for Pocket V1 nodes (RPC of v0.0.1-pre-alpha.1, port 50832).
// It builds and signs transactions itself, with protobuf and Ed25519.
//
// Guarantees:
//   - A transaction has the same bytes as the Pocket client produces for the same nonce. Golden
//     tests check this against exchanges recorded from a real node, in testdata.
//   - Stake and Unstake return when the transaction is in a block with result code 0 and the validator's
//     state reflects it. HTTP status 200 for a broadcast proves nothing, because nodes accept
//     stakes that can never be valid.
//   - The nonce is derived from the action, the validator and its earlier state, so an operation that is
//     resumed after an interruption sends the same bytes, which a node applies only once.
//   - Genesis validators (option genesisValidators) are never changed.
//
// Release v0.0.1-pre-alpha.1 has these limitations. Chain options adapt the package to nodes that behave differently:
//   - Unstaked validators stay in the consensus set. Stopping their pods would halt the chain, so
//     unstaking is refused (option unstakedLeave).
//   - A second stake of the same validator is never applied (option restake).
//   - A block contains the signatures of just over two thirds of the validators, not of all
//     signers. A validator counts as having signed a block if it signed any of the last
//     signatureWindow blocks.
//
// The adapter does not protect against a dishonest node (signatures in certificates are not
// verified) or against replay (the signed data has no chain ID and no expiry). It is tested on the
// recorded exchanges and against the fake network in package standin, not on a running Pocket network.
package pocket
