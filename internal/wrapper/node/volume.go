package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file records on the volume which consensus key and which chain the volume belongs to, and checks that record at
// each start. It protects the signing state (priv_validator_state.json), which is CometBFT's record of a key's last
// vote and prevents a double signature.

// volumeIdentity names the consensus key and the chain that a volume belongs to. It is stored next to the signing state,
// which is valid only for that key on that chain.
type volumeIdentity struct {
	ConsensusAddress string `json:"consensus_address"` // uppercase hex; empty if the node has only used a remote signer
	GenesisSHA256    string `json:"genesis_sha256"`    // of genesis.json, in hex
}

func identityFile(home string) string { return filepath.Join(home, "data", "identity.json") }

func signingStateFile(home string) string {
	return filepath.Join(home, "data", "priv_validator_state.json")
}

// readIdentity returns the volume's identity. hasIdentity is false for a new volume, which has no identity yet.
func readIdentity(home string) (id volumeIdentity, hasIdentity bool, err error) {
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

// readLastSignedHeight returns the height in the volume's signing state, or 0 if there is no state. It also reports
// whether the state holds a signature. An unreadable state is an error, because a guess could lead to double signing.
func readLastSignedHeight(home string) (height int64, hasSignature bool, err error) {
	raw, err := os.ReadFile(signingStateFile(home))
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
		return 0, false, fault.New(fault.Refused, "read signing state %s: %w", signingStateFile(home), err).
			WithAdvice("the key must not sign without its signing state: restore the file, or run %s", remedy.Resync("NAME"))
	}
	return state.Height, state.Signature != "", nil
}

// volumeKeyState is what a volume records about its consensus key.
type volumeKeyState struct {
	consensusAddress string // the key's address; empty if the volume never had a private key
	lastSignedHeight int64
	hasSignature     bool
	// stateLost is true if the signing state is missing or unreadable, or if the volume does not record which key it
	// belongs to.
	stateLost bool
}

// checkVolume returns an error if the volume belongs to another chain, or if its signing state is lost. In the second
// case, the result has stateLost set.
func checkVolume(home, name, genesisSHA256 string) (keyState volumeKeyState, err error) {
	stored, hasIdentity, err := readIdentity(home)
	if err != nil {
		return keyState, err
	}
	if hasIdentity && stored.GenesisSHA256 != genesisSHA256 {
		return keyState, fault.New(fault.Refused, "the volume of %s belongs to another network (genesis %.12s, not %.12s)",
			name, stored.GenesisSHA256, genesisSHA256).
			WithAdvice("keep this volume, and restore its genesis: see docs/guides/backup-and-restore.md#without-the-genesis; " +
				"only if you have reset the chain on purpose, delete the PersistentVolumeClaim")
	}
	keyState.consensusAddress = stored.ConsensusAddress
	keyState.lastSignedHeight, keyState.hasSignature, err = readLastSignedHeight(home)
	_, statErr := os.Stat(signingStateFile(home))
	switch {
	case err != nil: // the state is unreadable
	case !hasIdentity && keyState.lastSignedHeight > 0:
		err = fault.New(fault.Refused, "the volume of %s has signed with an unknown key before", name).WithAdvice("run: %s", remedy.Resync(name))
	case hasIdentity && statErr != nil:
		err = fault.New(fault.Refused, "the signing state of %s is lost: %w", name, statErr).
			WithAdvice("restore the volume, or run: %s", remedy.Resync(name))
	}
	keyState.stateLost = err != nil
	return keyState, err
}

// claimVolume writes the volume's identity, and creates an empty signing state if there is none. The state is
// written first, because a volume with an identity but no state counts as damaged. A node with a remote signer passes
// an id without a ConsensusAddress, and such an id never overwrites an existing identity.
func claimVolume(home string, id volumeIdentity) error {
	stored, hasIdentity, err := readIdentity(home)
	keepIdentity := hasIdentity && (stored == id || id.ConsensusAddress == "")
	if err != nil || keepIdentity {
		return err
	}
	if err := os.MkdirAll(filepath.Join(home, "data"), 0o700); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	if _, err := os.Stat(signingStateFile(home)); errors.Is(err, fs.ErrNotExist) {
		if err := atomicfile.Write(signingStateFile(home), []byte("{\n  \"height\": \"0\",\n  \"round\": 0,\n  \"step\": 0\n}\n")); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(id)
	if err != nil {
		return fmt.Errorf("encode the volume's identity: %w", err)
	}
	return atomicfile.Write(identityFile(home), raw)
}
