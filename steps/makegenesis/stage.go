package makegenesis

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The Job runs the step twice, and the chain binary validates the genesis in between. The same keys
// and settings always produce the same genesis.
const (
	stageDraft = "draft"
	stageStore = "store"
)

// errDrafted ends the draft stage before the immutable ConfigMap is created.
var errDrafted = errors.New("the genesis awaits its validation")

func (c Config) checkStage() error {
	known := c.Stage == stageDraft || c.Stage == stageStore
	if c.Stage != "" && (c.KeysOnly || !known) {
		return fault.New(fault.Config, "ROLLCALL_GENESIS_STAGE is %q: it must be %s or %s, and only for a new chain", c.Stage, stageDraft, stageStore)
	}
	return nil
}

// checkValidated returns nil if the genesis may be stored. In the draft stage it writes the genesis for validation
// instead, and returns errDrafted.
func (c Config) checkValidated(text []byte) error {
	switch c.Stage {
	case stageDraft:
		// The genesis is public, and the chain's image may run as another user.
		if err := os.WriteFile(filepath.Join(c.Folder, genesis.DraftFile), text, 0o644); err != nil {
			return fmt.Errorf("write the genesis for its validation: %w", err)
		}
		return errDrafted
	case stageStore:
		validated, err := readFile(c.Folder, genesis.ValidatedFile)
		if err != nil {
			return fmt.Errorf("read the validated genesis: %w", err)
		}
		if !bytes.Equal(validated, text) {
			return fault.New(fault.Transient, "the chain binary has not validated this genesis: the keys or ConfigMap chain-settings have changed since").
				Hint("the Job's next pod validates it")
		}
	}
	return nil
}
