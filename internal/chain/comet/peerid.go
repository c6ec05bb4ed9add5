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

// With the setting p2p.libp2p, a node's status reports CometBFT's node ID, but net_info reports the peers' libp2p IDs.
// This file converts the libp2p IDs, so that peers can be matched to nodes.

// base58Digits is the alphabet of libp2p IDs.

const base58Digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

// libp2pEd25519 matches the base58 form of an ID that contains an ed25519 key.
var libp2pEd25519 = regexp.MustCompile("^12D3KooW[" + base58Digits + "]{44}$")

// nodeID converts a peer's libp2p ID to the CometBFT node ID that the peer's own status reports. Any other ID is
// returned unchanged.
func nodeID(peerID string) string {
	if !libp2pEd25519.MatchString(peerID) {
		return peerID
	}
	number, base := new(big.Int), big.NewInt(int64(len(base58Digits)))
	for _, digit := range peerID {
		number.Mul(number, base).Add(number, big.NewInt(int64(strings.IndexRune(base58Digits, digit))))
	}
	raw := number.Bytes() // a multihash header, a protobuf header, and then the public key
	return strings.ToLower(keys.Address(raw[len(raw)-ed25519.PublicKeySize:]))
}

// requireComparable returns an error if a peer's ID has another format than the node's own ID. Before Rollcall stops a
// pod, it checks by these IDs that the other nodes keep a peer. A peer whose ID matches no pod would count as an
// external peer that stays up, even if it runs in the pod that is about to stop.
func requireComparable(links chain.PeerConnections) error {
	isHex := func(id string) bool { return strings.Trim(id, "0123456789abcdefABCDEF") == "" }
	for _, p := range links.Peers {
		if isHex(links.ID) != isHex(p.ID) {
			return fmt.Errorf("peer ID %+.60q cannot be compared with node IDs", p.ID)
		}
	}
	return nil
}
