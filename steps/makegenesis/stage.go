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

// The values of Config.Stage. The Job runs the make-genesis step twice: first to write a draft of the genesis, and then
// to store it. In between, the chain binary validates the draft. Both runs generate the same genesis, provided that the
// keys and settings have not changed.
const (
	stageDraft = "draft"
	stageStore = "store"
)

// errDrafted ends the draft stage before the immutable ConfigMap is created.
var errDrafted = errors.New("the genesis awaits its validation")

func (c Config) checkStage() error {
	isValidStage := c.Stage == stageDraft || c.Stage == stageStore
	if c.Stage != "" && (c.KeysOnly || !isValidStage) {
		return fault.New(fault.Config, "ROLLCALL_GENESIS_STAGE is %q: it must be %s or %s, and only for a new chain", c.Stage, stageDraft, stageStore)
	}
	return nil
}

// checkValidated returns nil if the genesis may be stored. In the draft stage it writes the genesis for validation
// instead, and returns errDrafted.
func (c Config) checkValidated(genesisJSON []byte) error {
	switch c.Stage {
	case stageDraft:
		// The file is world-readable, because the chain's container may run as another user. The genesis is public.
		if err := os.WriteFile(filepath.Join(c.Folder, genesis.DraftFile), genesisJSON, 0o644); err != nil {
			return fmt.Errorf("write the genesis for its validation: %w", err)
		}
		return errDrafted
	case stageStore:
		validated, err := readOptionalFile(c.Folder, genesis.ValidatedFile)
		if err != nil {
			return fmt.Errorf("read the validated genesis: %w", err)
		}
		if !bytes.Equal(validated, genesisJSON) {
			return fault.New(fault.Transient, "the chain binary has not validated this genesis: the keys or ConfigMap chain-settings have changed since").
				WithAdvice("the Job's next pod validates it")
		}
	}
	return nil
}
