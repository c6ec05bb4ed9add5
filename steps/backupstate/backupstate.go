// Package backupstate writes a ValidatorNetwork's spec and status to a backup document.
//
// The step changes nothing except the destination. A file or ConfigMap is replaced atomically,
// so it holds either the complete new backup or the previous one. Keys are included only if
// recipients are specified, and are encrypted for those recipients.
package backupstate

import (
	"context"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	To         backup.Location `envconfig:"BACKUP_TO" default:"-" desc:"destination of the backup: - for standard output, a file path, or configmap/NAME"`
	Recipients string          `envconfig:"BACKUP_RECIPIENTS" desc:"comma-separated age public keys; if set, the backup includes the validators' keys, encrypted for these recipients"`
}

// Step is the backup-state command.
var Step = step.New("backup-state", "write the network's state to a backup document", writeBackup)

func writeBackup(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	vnet, err := s.Store.Get(ctx)
	if err != nil {
		return step.Result{}, err
	}
	networkLock, err := s.NewReadOnlyLock(vnet)
	if err != nil {
		return step.Result{}, err
	}
	options := backup.Options{CreatedBy: cfg.User, Now: s.Now}
	isSeparator := func(r rune) bool { return r == ',' || r == ' ' || r == '\n' }
	options.Recipients = append(options.Recipients, strings.FieldsFunc(cfg.Recipients, isSeparator)...)
	doc, err := backup.Create(ctx, s.Clients, s.Store, networkLock, options)
	if err != nil {
		return step.Result{}, err
	}
	encoded, err := doc.Marshal()
	if err != nil {
		return step.Result{}, err
	}
	keySummary, warnings := describeKeys(doc.Keys)
	if cfg.DryRun {
		return step.Result{Message: fmt.Sprintf("dry run: a backup of %d bytes is not written: %s%s", len(encoded), keySummary, warnings)}, nil
	}
	if err := cfg.To.Write(ctx, s.Clients, encoded); err != nil {
		return step.Result{}, err
	}
	validators := plan.CountNoun(len(vnet.Status.Roster), "validator")
	return step.Result{Message: fmt.Sprintf("backup of network %s: %s, %s, %d bytes%s", vnet.Name, validators, keySummary, len(encoded), warnings)}, nil
}

// describeKeys returns two parts of the step's message: a summary of the keys in the backup, and warnings about the
// keys that are missing from it.
func describeKeys(backupKeys *backup.Keys) (summary, warnings string) {
	if backupKeys == nil {
		return "no keys", ""
	}
	contents := backupKeys.Contents
	if len(contents.Warnings) > 0 {
		warnings = "; warning: " + strings.Join(contents.Warnings, "; ")
	}
	return plan.CountNoun(contents.ConsensusKeys, "consensus key") + " and " + plan.CountNoun(contents.OperatorKeys, "operator key") + ", encrypted", warnings
}
