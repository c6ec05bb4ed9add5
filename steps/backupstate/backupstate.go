// Package backupstate is the step that writes the network's state down as one
// document.
//
// It guarantees that it changes nothing but the document's place, that a file
// or ConfigMap holds a whole document or the one from before, and that keys are
// in it only for the public keys that the user named.
package backupstate

import (
	"context"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct {
	step.Common
	To         backup.Place `envconfig:"BACKUP_TO" default:"-" desc:"where the document goes: - for standard output, a file's path, or configmap/NAME"`
	Recipients string       `envconfig:"BACKUP_RECIPIENTS" desc:"age public keys, apart by commas; with them the validators' keys are in the document, encrypted"`
}

// Step is backup-state.
var Step = step.New("backup-state", "write the network's state down as one document", write)

func write(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return step.Result{}, err
	}
	l, err := s.LockView(n)
	if err != nil {
		return step.Result{}, err
	}
	o := backup.Options{By: c.User, Now: s.Now}
	o.Recipients = append(o.Recipients, strings.FieldsFunc(c.Recipients, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })...)
	doc, err := backup.Take(ctx, s.Clients, s.Store, l, o)
	if err != nil {
		return step.Result{}, err
	}
	b, err := doc.Marshal()
	if err != nil {
		return step.Result{}, err
	}
	if c.DryRun {
		return step.Result{Message: fmt.Sprintf("dry run: a backup of %d bytes is not written", len(b))}, nil
	}
	if err := c.To.Write(ctx, s.Clients, b); err != nil {
		return step.Result{}, err
	}
	keys := "no keys"
	if doc.Keys != nil {
		keys = fmt.Sprintf("the keys of %d validators, encrypted", len(doc.Keys.Secrets))
		if without := doc.Keys.Remote; without != nil {
			keys += fmt.Sprintf(", without the consensus keys of %s, which remote signers have: back those up there", strings.Join(without, " and "))
		}
	}
	return step.Result{Message: fmt.Sprintf("backup of network %s: %d validators, %s, %d bytes", n.Name, len(n.Status.Roster), keys, len(b))}, nil
}
