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
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// identity is what a volume belongs to. It is kept beside the signing state, which is only
// right for this key on this chain.
type identity struct {
	ConsensusAddress string `json:"consensus_address"` // uppercase hex; empty while only a remote signer's key was used
	GenesisSHA256    string `json:"genesis_sha256"`    // of genesis.json, in hex
}

func identityFile(home string) string { return filepath.Join(home, "data", "identity.json") }

func stateFile(home string) string { return filepath.Join(home, "data", "priv_validator_state.json") }

// readIdentity returns what the volume belongs to, and false if it is new.
func readIdentity(home string) (id identity, claimed bool, err error) {
	raw, err := os.ReadFile(identityFile(home))
	if errors.Is(err, fs.ErrNotExist) {
		return id, false, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &id)
	}
	if err != nil {
		return id, false, fmt.Errorf("read the volume's identity file %s: %w", identityFile(home), err)
	}
	return id, true, nil
}

// lastSigned is the height in the volume's signing state, 0 without any, and whether the state
// holds a signature. A state that can't be read is an error, since guessing could lead to a
// double signature.
func lastSigned(home string) (height int64, hasSignature bool, err error) {
	raw, err := os.ReadFile(stateFile(home))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	var state struct {
		Height    int64  `json:"height,string"`
		Signature string `json:"signature"`
	}
	if err == nil {
		err = json.Unmarshal(raw, &state)
	}
	if err != nil {
		return 0, false, fault.New(fault.Refused, "read signing state %s: %w", stateFile(home), err).
			Hint("the key must not sign without its signing state: restore the file, or run %s", remedy.Resync("NAME"))
	}
	return state.Height, state.Signature != "", nil
}

// volume is what a volume records about its consensus key.
type volume struct {
	owner        string // the key's address; empty if the volume never had a private key
	lastSigned   int64
	hasSignature bool
	// stateLost is true if the signing state is missing, unreadable, or of an unknown key.
	stateLost bool
}

// checkVolume refuses a volume that belongs to another chain or is damaged.
func checkVolume(home, name, genesisSHA256 string) (v volume, err error) {
	have, claimed, err := readIdentity(home)
	if err != nil {
		return v, err
	}
	if claimed && have.GenesisSHA256 != genesisSHA256 {
		return v, fault.New(fault.Refused, "the volume of %s belongs to another network (genesis %.12s, not %.12s)", name, have.GenesisSHA256, genesisSHA256).
			Hint("delete the PersistentVolumeClaim to join the new network")
	}
	v.owner = have.ConsensusAddress
	v.lastSigned, v.hasSignature, err = lastSigned(home)
	switch _, missing := os.Stat(stateFile(home)); {
	case err != nil:
	case !claimed && v.lastSigned > 0:
		err = fault.New(fault.Refused, "the volume of %s has signed with an unknown key before", name).Hint("run: %s", remedy.Resync(name))
	case claimed && missing != nil:
		err = fault.New(fault.Refused, "the signing state of %s is lost: %w", name, missing).Hint("restore the volume, or run: %s", remedy.Resync(name))
	}
	v.stateLost = err != nil
	return v, err
}

// claimVolume records the volume's owner and makes its signing state. The state goes first: a
// claimed volume without one counts as damaged. A remote signer's key never claims one that
// belongs to a key already.
func claimVolume(home string, id identity) error {
	have, claimed, err := readIdentity(home)
	if err != nil || claimed && (have == id || id.ConsensusAddress == "") {
		return err
	}
	if err := os.MkdirAll(filepath.Join(home, "data"), 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	if _, err := os.Stat(stateFile(home)); errors.Is(err, fs.ErrNotExist) {
		if err := atomicfile.Write(stateFile(home), []byte("{\n  \"height\": \"0\",\n  \"round\": 0,\n  \"step\": 0\n}\n")); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(id)
	if err != nil {
		return fmt.Errorf("encode the volume's identity: %w", err)
	}
	return atomicfile.Write(identityFile(home), raw)
}
