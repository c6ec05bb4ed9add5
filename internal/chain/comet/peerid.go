package comet

import (
	"crypto/ed25519"
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// With p2p.libp2p, status reports CometBFT's node ID, but net_info reports the peers' libp2p IDs.

const base58Digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

// libp2pEd25519 matches the base58 form of an ID that contains an ed25519 key.
var libp2pEd25519 = regexp.MustCompile("^12D3KooW[" + base58Digits + "]{44}$")

// nodeID returns a peer's ID in the form that its own status reports, or unchanged if it cannot be converted.
func nodeID(peer string) string {
	if !libp2pEd25519.MatchString(peer) {
		return peer
	}
	n, base := new(big.Int), big.NewInt(int64(len(base58Digits)))
	for _, digit := range peer {
		n.Mul(n, base).Add(n, big.NewInt(int64(strings.IndexRune(base58Digits, digit))))
	}
	raw := n.Bytes() // the headers of an identity multihash and of a protobuf key, and the key
	return strings.ToLower(keys.Address(raw[len(raw)-ed25519.PublicKeySize:]))
}

// requireComparable returns an error if a peer's ID has another format than the node's own ID. Callers could not
// match that peer to a pod. They would count it as an external peer that stays up, even if they are about to stop it.
func requireComparable(links chain.Links) error {
	isHex := func(id string) bool { return strings.Trim(id, "0123456789abcdefABCDEF") == "" }
	for _, p := range links.Peers {
		if isHex(links.ID) != isHex(p.ID) {
			return fmt.Errorf("peer ID %+.60q cannot be compared with node IDs", p.ID)
		}
	}
	return nil
}
