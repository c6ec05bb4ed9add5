package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// A handover moves a validator's private consensus key from this node to another signer, such as a remote signer or a
// node of another network. This file keeps a marker of the handover on the volume. The marker keeps the node from
// signing again if the key reappears in its Secret by mistake, which could cause a double signature.

// handoverMarker records that the volume's consensus key was handed over to another signer. The node infers a handover when it starts
// without the private key, although the volume has been used with that key before.
type handoverMarker struct {
	Address string `json:"consensus_address"`
	// SignerConnected is true once a remote signer has served the key to this node. Otherwise the
	// key is with a signer that this node cannot observe, such as another network.
	SignerConnected bool `json:"signer_connected,omitempty"`
}

func handoverFile(home string) string { return filepath.Join(home, "data", "released_key.json") }

// readHandover returns the volume's marker, or the zero value if the key was not handed over.
func readHandover(home string) (marker handoverMarker, err error) {
	raw, err := os.ReadFile(handoverFile(home))
	if errors.Is(err, fs.ErrNotExist) {
		return marker, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &marker)
	}
	if err != nil {
		return marker, fmt.Errorf("read %s: %w", handoverFile(home), err)
	}
	return marker, nil
}

func (marker handoverMarker) write(home string) error {
	raw, err := json.Marshal(marker)
	if err != nil {
		return fmt.Errorf("encode %s: %w", handoverFile(home), err)
	}
	return atomicfile.Write(handoverFile(home), raw)
}

// markHandover marks the volume's key as handed over, unless the volume has never been used with a private key.
func markHandover(home string) error {
	stored, _, err := readIdentity(home)
	if err != nil || stored.ConsensusAddress == "" {
		return err
	}
	marker, err := readHandover(home)
	if err != nil || marker.Address == stored.ConsensusAddress {
		return err
	}
	return handoverMarker{Address: stored.ConsensusAddress}.write(home)
}

// recordSignerConnected records that a remote signer has connected to this node with the key that was handed over. address is
// the consensus address that the node reports.
func recordSignerConnected(home, address string) error {
	marker, err := readHandover(home)
	sameKey := marker.Address != "" && marker.Address == address
	if err != nil || marker.SignerConnected || !sameKey {
		return err
	}
	marker.SignerConnected = true
	return marker.write(home)
}

// clearHandover removes the marker once the node is allowed to start with a private key again.
func clearHandover(home string) error {
	if err := os.Remove(handoverFile(home)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the handover marker: %w", err)
	}
	return nil
}

// keyHandedOverError returns the error for a Secret that holds a private key again after its handover.
func keyHandedOverError(name, address string, lastSigned int64) error {
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s was handed over after height %d, "+
		"but the Secret holds the private key again", name, address, lastSigned).
		WithAdvice(`remove priv_validator_key.json from the Secret; to move the key back, stop its other signer permanently `+
			`and add the entry %s with the chain's current height, like {"height":"48231","round":0,"step":3}`, signingStateEntry)
}
