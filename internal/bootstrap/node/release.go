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

// release records that a volume started without the private key that it belongs to, which means
// that the key was handed over.
type release struct {
	Address string `json:"consensus_address"`
	// SignerConnected is true once a remote signer has served the key to this node. Otherwise the
	// key is with a signer that this node cannot observe, such as another network.
	SignerConnected bool `json:"signer_connected,omitempty"`
}

func releaseFile(home string) string { return filepath.Join(home, "data", "released_key.json") }

// readRelease returns the zero value if the volume has not released its key.
func readRelease(home string) (r release, err error) {
	raw, err := os.ReadFile(releaseFile(home))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w", releaseFile(home), err)
	}
	return r, nil
}

func (r release) write(home string) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode %s: %w", releaseFile(home), err)
	}
	return atomicfile.Write(releaseFile(home), raw)
}

// releaseKey marks the volume's key as handed over, if the volume has one.
func releaseKey(home string) error {
	id, _, err := readIdentity(home)
	if err != nil || id.ConsensusAddress == "" {
		return err
	}
	r, err := readRelease(home)
	if err != nil || r.Address == id.ConsensusAddress {
		return err
	}
	return release{Address: id.ConsensusAddress}.write(home)
}

// noteSigner records that a remote signer serves this node the key with the address.
func noteSigner(home, address string) error {
	r, err := readRelease(home)
	if err != nil || r.SignerConnected || r.Address == "" || r.Address != address {
		return err
	}
	r.SignerConnected = true
	return r.write(home)
}

// forgetRelease removes the mark once the volume has a private key again.
func forgetRelease(home string) error {
	if err := os.Remove(releaseFile(home)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the handover marker: %w", err)
	}
	return nil
}

// handedOver is the refusal of a released key.
func handedOver(name, address string, lastSigned int64) error {
	return fault.New(fault.Refused, "refusing to start %s: consensus key %s was handed over after height %d, "+
		"but the Secret holds the private key again", name, address, lastSigned).
		Hint(`remove priv_validator_key.json from the Secret; to move the key back, stop its other signer permanently and add the entry %s with the chain's current height, like {"height":"48231","round":0,"step":3}`, stateEntry)
}
