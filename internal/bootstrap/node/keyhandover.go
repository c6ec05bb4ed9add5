package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// handoverMarker records that a node has started without the private consensus key that its volume belongs to. That
// means that the key was handed over to another signer.
type handoverMarker struct {
	Address string `json:"consensus_address"`
	// SignerConnected is true once a remote signer has served the key to this node. Otherwise the
	// key is with a signer that this node cannot observe, such as another network.
	SignerConnected bool `json:"signer_connected,omitempty"`
}

func handoverFile(home string) string { return filepath.Join(home, "data", "released_key.json") }

// readHandover returns the volume's marker, or the zero value if the key was not handed over.
func readHandover(home string) (r handoverMarker, err error) {
	raw, err := os.ReadFile(handoverFile(home))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w", handoverFile(home), err)
	}
	return r, nil
}

func (r handoverMarker) write(home string) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode %s: %w", handoverFile(home), err)
	}
	return atomicfile.Write(handoverFile(home), raw)
}

// markHandover marks the volume's key as handed over, if the volume has one.
func markHandover(home string) error {
	id, _, err := readIdentity(home)
	if err != nil || id.ConsensusAddress == "" {
		return err
	}
	r, err := readHandover(home)
	if err != nil || r.Address == id.ConsensusAddress {
		return err
	}
	return handoverMarker{Address: id.ConsensusAddress}.write(home)
}

// noteSigner records that a remote signer has connected to this node with the key that was handed over. address is
// the consensus address that the node reports.
func noteSigner(home, address string) error {
	r, err := readHandover(home)
	sameKey := r.Address != "" && r.Address == address
	if err != nil || r.SignerConnected || !sameKey {
		return err
	}
	r.SignerConnected = true
	return r.write(home)
}

// clearHandover removes the marker once the volume has a private key again.
func clearHandover(home string) error {
	if err := os.Remove(handoverFile(home)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the handover marker: %w", err)
	}
	return nil
}

// handedOver returns the error for a Secret that holds a private key again after its handover.
func handedOver(name, address string, lastSigned int64) error {
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s was handed over after height %d, "+
		"but the Secret holds the private key again", name, address, lastSigned).
		Hint(`remove priv_validator_key.json from the Secret; to move the key back, stop its other signer permanently `+
			`and add the entry %s with the chain's current height, like {"height":"48231","round":0,"step":3}`, stateEntry)
}
