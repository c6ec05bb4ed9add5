package node

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file reads and raises the signing state, which is CometBFT's record of the last vote that a key has signed.
// CometBFT refuses to sign at or below that state, which prevents a double signature.

// signingStateEntry names an optional entry of a validator's Secret, for a consensus key that has signed on another
// machine before. It sets the minimum signing state: the key must not sign again at or below that state.
const signingStateEntry = "priv_validator_state.json"

// stepPrecommit is CometBFT's number for the last step of a consensus round.
const stepPrecommit = 3

// signingState is the content of priv_validator_state.json, in which CometBFT records a key's last signature.
type signingState struct {
	Height    int64  `json:"height,string"`
	Round     int32  `json:"round"`
	Step      int8   `json:"step"`
	Signature []byte `json:"signature,omitempty"`
	SignBytes string `json:"signbytes,omitempty"`
}

func (s signingState) isAfter(other signingState) bool {
	return cmp.Or(cmp.Compare(s.Height, other.Height), cmp.Compare(s.Round, other.Round), cmp.Compare(s.Step, other.Step)) > 0
}

// parseSigningState reads a signing state in the format of CometBFT or of the remote signer TMKMS. The result is always
// in CometBFT's format. fromTMKMS is true if the input had to be converted.
func parseSigningState(raw []byte) (state signingState, fromTMKMS bool, err error) {
	var file struct {
		signingState
		Round json.RawMessage `json:"round"`
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		return state, false, err
	}
	state = file.signingState
	fromTMKMS = strings.HasPrefix(string(file.Round), `"`)
	round, err := strconv.ParseInt(cmp.Or(strings.Trim(string(file.Round), `"`), "0"), 10, 32)
	validStep := state.Step >= 0 && state.Step <= stepPrecommit
	validPosition := state.Height >= 0 && round >= 0 && validStep
	if err != nil || !validPosition {
		return state, false, errors.New("height, round or step is out of range")
	}
	if _, err := hex.DecodeString(state.SignBytes); err != nil || state.SignBytes != "" && len(state.Signature) == 0 {
		return state, false, errors.New("signbytes is not hex, or has no signature")
	}
	state.Round = int32(round)
	if fromTMKMS { // TMKMS writes the round as a string, and counts steps from 0
		state.Step = min(state.Step+1, stepPrecommit)
	}
	return state, fromTMKMS, nil
}

// readMinSigningState returns the signing state in the validator's Secret, or the zero value if the Secret has none.
func readMinSigningState(secretsDir string) (minState signingState, err error) {
	raw, err := os.ReadFile(filepath.Join(secretsDir, signingStateEntry))
	if errors.Is(err, fs.ErrNotExist) {
		return minState, nil
	}
	if err == nil {
		minState, _, err = parseSigningState(raw)
	}
	if err != nil || minState.Height == 0 { // err is not wrapped, because it may quote the Secret
		return minState, fault.New(fault.Config, "entry %s of the validator's Secret is not a valid signing state", signingStateEntry).
			WithAdvice(`use the form {"height":"48231","round":0,"step":3}`)
	}
	return minState, nil
}

// raiseSigningState replaces the volume's signing state with minState if that is higher. It also rewrites a state that
// CometBFT cannot load, such as one in TMKMS's format.
func raiseSigningState(home string, minState signingState) error {
	raw, err := os.ReadFile(signingStateFile(home))
	if err != nil {
		return fmt.Errorf("read signing state: %w", err)
	}
	state, fromTMKMS, parseErr := parseSigningState(raw)
	if parseErr != nil {
		// The state is invalid, but its height may still be readable. minState can replace it only if that does not
		// lower the height.
		lastHeight, _, err := readLastSignedHeight(home)
		if err != nil {
			return err
		}
		if minState.Height == 0 || minState.Height < lastHeight {
			return fault.New(fault.Refused, "read signing state %s: %w", signingStateFile(home), parseErr).
				WithAdvice(`add the entry %s to the validator's Secret: {"height":"%d","round":0,"step":3}`, signingStateEntry, lastHeight+1)
		}
	}
	switch {
	case parseErr != nil || minState.isAfter(state):
		state = minState
	case !fromTMKMS:
		return nil
	}
	if raw, err = json.Marshal(state); err != nil {
		return fmt.Errorf("encode signing state: %w", err)
	}
	return atomicfile.Write(signingStateFile(home), raw)
}
