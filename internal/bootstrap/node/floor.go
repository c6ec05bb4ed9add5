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

// stateEntry may be in a Secret beside a key that signed elsewhere before: nothing at or below
// its height may be signed again.
const stateEntry = "priv_validator_state.json"

// stepPrecommit is the last step of a round, as CometBFT counts.
const stepPrecommit = 3

// signingState is what CometBFT keeps of a key's last signature.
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
	s, converted = file.signingState, strings.HasPrefix(string(file.Round), `"`)
	round, err := strconv.ParseInt(cmp.Or(strings.Trim(string(file.Round), `"`), "0"), 10, 32)
	if err != nil || round < 0 || s.Height < 0 || s.Step < 0 || s.Step > stepPrecommit {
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

// readFloor returns the Secret's signing state; the zero value if it has none.
func readFloor(secrets string) (floor signingState, err error) {
	raw, err := os.ReadFile(filepath.Join(secrets, stateEntry))
	if errors.Is(err, fs.ErrNotExist) {
		return floor, nil
	}
	if err == nil {
		floor, _, err = parseState(raw)
	}
	if err != nil || floor.Height == 0 { // the error may quote the Secret
		return floor, fault.New(fault.Config, "entry %s of the validator's Secret is not a valid signing state", stateEntry).
			Hint(`use the form {"height":"48231","round":0,"step":3}`)
	}
	return floor, nil
}

// raiseState replaces the volume's signing state with floor if that is higher. It also repairs a
// state that an earlier release copied from the Secret in a format that CometBFT cannot load.
func raiseState(home string, floor signingState) error {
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
		if floor.Height == 0 || floor.Height < last {
			return fault.New(fault.Refused, "read signing state %s: %w", stateFile(home), invalid).
				Hint(`add the entry %s to the validator's Secret: {"height":"%d","round":0,"step":3}`, stateEntry, last+1)
		}
	}
	switch {
	case invalid != nil || floor.after(state):
		state = floor
	case !converted:
		return nil
	}
	if raw, err = json.Marshal(state); err != nil {
		return fmt.Errorf("encode signing state: %w", err)
	}
	return atomicfile.Write(stateFile(home), raw)
}
