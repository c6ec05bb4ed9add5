// Package backupstate writes the network's state to a backup document.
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

// Config of the step.
type Config struct {
	step.Common
	To         backup.Place `envconfig:"BACKUP_TO" default:"-" desc:"destination of the backup: - for standard output, a file path, or configmap/NAME"`
	Recipients string       `envconfig:"BACKUP_RECIPIENTS" desc:"comma-separated age public keys; if set, the backup includes the validators' keys, encrypted for these recipients"`
}

// Step is backup-state.
var Step = step.New("backup-state", "write the network's state to a backup document", write)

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
	keys, warnings := describe(doc.Keys)
	if c.DryRun {
		return step.Result{Message: fmt.Sprintf("dry run: a backup of %d bytes is not written: %s%s", len(b), keys, warnings)}, nil
	}
	if err := c.To.Write(ctx, s.Clients, b); err != nil {
		return step.Result{}, err
	}
	return step.Result{Message: fmt.Sprintf("backup of network %s: %s, %s, %d bytes%s", n.Name, plan.Count(len(n.Status.Roster), "validator"), keys, len(b), warnings)}, nil
}

// describe returns the parts of the message that state which keys a backup has, and which it lacks.
func describe(k *backup.Keys) (keys, warnings string) {
	if k == nil {
		return "no keys", ""
	}
	c := k.Contents
	if len(c.Warnings) > 0 {
		warnings = "; warning: " + strings.Join(c.Warnings, "; ")
	}
	return plan.Count(c.Consensus, "consensus key") + " and " + plan.Count(c.Operator, "operator key") + ", encrypted", warnings
}
