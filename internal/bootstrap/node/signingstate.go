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

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// stateEntry is an optional entry of a validator's Secret, for a key that has signed elsewhere before. It sets the
// minimum signing state: the key must not sign again at or below that state.
const stateEntry = "priv_validator_state.json"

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

func (s signingState) after(other signingState) bool {
	return cmp.Or(cmp.Compare(s.Height, other.Height), cmp.Compare(s.Round, other.Round), cmp.Compare(s.Step, other.Step)) > 0
}

// parseState reads a signing state in the format of CometBFT or TMKMS, and reports whether it
// had to convert it. CometBFT can load every state that it returns.
func parseState(raw []byte) (s signingState, converted bool, err error) {
	var file struct {
		signingState
		Round json.RawMessage `json:"round"`
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		return s, false, err
	}
	s = file.signingState
	converted = strings.HasPrefix(string(file.Round), `"`)
	round, err := strconv.ParseInt(cmp.Or(strings.Trim(string(file.Round), `"`), "0"), 10, 32)
	validStep := s.Step >= 0 && s.Step <= stepPrecommit
	validPosition := s.Height >= 0 && round >= 0 && validStep
	if err != nil || !validPosition {
		return s, false, errors.New("height, round or step is out of range")
	}
	if _, err := hex.DecodeString(s.SignBytes); err != nil || s.SignBytes != "" && len(s.Signature) == 0 {
		return s, false, errors.New("signbytes is not hex, or has no signature")
	}
	s.Round = int32(round)
	if converted { // TMKMS writes the round as a string, and counts steps from 0
		s.Step = min(s.Step+1, stepPrecommit)
	}
	return s, converted, nil
}

// readMinState returns the signing state in the validator's Secret, or the zero value if the Secret has none.
func readMinState(secrets string) (minState signingState, err error) {
	raw, err := os.ReadFile(filepath.Join(secrets, stateEntry))
	if errors.Is(err, fs.ErrNotExist) {
		return minState, nil
	}
	if err == nil {
		minState, _, err = parseState(raw)
	}
	if err != nil || minState.Height == 0 { // err is not wrapped, because it may quote the Secret
		return minState, fault.New(fault.Config, "entry %s of the validator's Secret is not a valid signing state", stateEntry).
			Hint(`use the form {"height":"48231","round":0,"step":3}`)
	}
	return minState, nil
}

// raiseState replaces the volume's signing state with minState if that is higher. It also repairs a
// state that an earlier release copied from the Secret in a format that CometBFT cannot load.
func raiseState(home string, minState signingState) error {
	raw, err := os.ReadFile(stateFile(home))
	if err != nil {
		return fmt.Errorf("read signing state: %w", err)
	}
	state, converted, invalid := parseState(raw)
	if invalid != nil {
		last, _, err := lastSigned(home)
		if err != nil {
			return err
		}
		if minState.Height == 0 || minState.Height < last {
			return fault.New(fault.Refused, "read signing state %s: %w", stateFile(home), invalid).
				Hint(`add the entry %s to the validator's Secret: {"height":"%d","round":0,"step":3}`, stateEntry, last+1)
		}
	}
	switch {
	case invalid != nil || minState.after(state):
		state = minState
	case !converted:
		return nil
	}
	if raw, err = json.Marshal(state); err != nil {
		return fmt.Errorf("encode signing state: %w", err)
	}
	return atomicfile.Write(stateFile(home), raw)
}
