// Package comet queries consensus state and sends transactions through the JSON-RPC API of one
// CometBFT 0.38 node at a time.
//
// Guarantees:
//   - Every request has its own deadline and a limit on the response size. Redirects are not
//     followed.
//   - A response is validated completely. Missing fields, negative numbers, keys that do not match
//     their address, and inconsistent pages are errors.
//   - A commit's signatures are mapped to validators by index, as the protocol defines. The Merkle
//     root of the set must equal the validators hash in that block's header (for ed25519 and
//     secp256k1 keys; other key types are not verified).
//   - A signature counts only if the validator's key made it for this chain ID, height, round and
//     block (for ed25519 keys), so a node cannot pretend that a validator has signed.
//   - Errors carry a fault code: Transient if the node did not respond, Chain if the response is
//     invalid or a rejection. They include the node's URL without its password.
//   - A Client is safe for concurrent use.
//
// Everything else is taken on trust. A header is not checked against the signed block ID, so a node
// can misreport which validator set a block has, or report a validator as absent. Query several nodes that you operate.
// A Client retries only requests to third-party nodes; see WithThirdPartyNodes.
package comet

// ChangeDelay is the number of blocks after which a validator update takes effect. Updates that the
// application returns for block H apply to block H+2 (CometBFT's ABCI specification).
const ChangeDelay = 2
