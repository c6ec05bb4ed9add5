// Package node implements rollcall-node, which runs a chain binary as a validator node in the image
// that the chain publishes. The node joins a new network or, with internal/wrapper/join, an
// existing chain.
//
// A signing state is the content of priv_validator_state.json: the height, round and step of a key's last vote.
//
// Guarantees:
//   - The binary starts only with the key that the volume's signing state belongs to, or with the
//     key that replaced it on the chain.
//   - The binary starts only on the chain that the volume's blocks belong to.
//   - The binary does not start while a peer shows a recent vote by the key at a greater height than that signing
//     state. This check is called the double-sign guard.
//   - The binary does not start with a key that was handed over from this volume to another signer.
//   - Settings come from a ConfigMap. If the node fails with changed settings, the next start in the
//     same pod uses the last settings that worked.
//   - Chain data is deleted only on request (see internal/wrapper/resync). Data that is too old to
//     catch up is moved aside, and the node state-syncs from its siblings, which are the other nodes
//     of the same ValidatorNetwork.
//   - A node that prunes its blocks also deletes what pruning leaves, before that fills the volume.
//   - A state sync ends only when the node has the code of its contracts.
//   - Keys are kept only in memory.
//   - rollcall-node exits when the binary exits, with the binary's exit code.
//
// It does not guarantee that no second process has the key. The double-sign guard misses another signer if:
//   - both processes start within a few seconds of each other;
//   - the other signer does not vote, for example because its validator is jailed;
//   - no peer responds, and this volume has signed before, so that the node starts without the check.
//
// A single StatefulSet with one key for each ordinal rules those cases out.
package node
