// Package backupstate writes a ValidatorNetwork's spec and status to a backup document.
//
// The step changes nothing except the destination. The backup has the genesis if Rollcall has generated it. With
// recipients, it has the keys of all members, candidates and retired validators, encrypted for those recipients. If the
// genesis or a key that belongs in a Secret is missing, the step saves the rest and fails.
//
// Without recipients, the backup has no keys. If the genesis Job or add-candidate has generated a key, the step refuses
// such a backup, unless ROLLCALL_BACKUP_WITHOUT_KEYS is true.
//
// A file or ConfigMap is replaced atomically, and only if it is a backup without any key that the new backup lacks.
package backupstate

import (
	"context"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	To          backup.Location `envconfig:"BACKUP_TO" default:"-" desc:"destination of the backup: - for standard output, a file path, or configmap/NAME"`
	Recipients  string          `envconfig:"BACKUP_RECIPIENTS" desc:"comma-separated age public keys; if set, the backup includes the validators' keys, encrypted for these recipients"`
	WithoutKeys bool            `envconfig:"BACKUP_WITHOUT_KEYS" desc:"confirms a backup without the keys that Rollcall has generated"`
}

// Step is the backup-state command.
var Step = step.New("backup-state", "write the network's state to a backup document", writeBackup)

func writeBackup(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	recipients := strings.FieldsFunc(cfg.Recipients, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
	if cfg.WithoutKeys && len(recipients) > 0 {
		return step.Result{}, fault.New(fault.Config, "a recipient and --without-keys contradict each other").WithAdvice("omit one of the two")
	}
	vnet, err := s.Store.Get(ctx)
	if err != nil {
		return step.Result{}, err
	}
	networkLock, err := s.NewReadOnlyLock(vnet)
	if err != nil {
		return step.Result{}, err
	}
	options := backup.Options{CreatedBy: cfg.User, Now: s.Now, Recipients: recipients, WithoutKeys: cfg.WithoutKeys}
	options.Layout, err = workload.New(s.Clients, vnet).Layout(ctx)
	if fault.HasCode(err, fault.Config) { // the StatefulSet may be lost, and the keys must still be saved
		options.Layout, err = roster.LayoutOf(vnet), nil
	}
	if err != nil {
		return step.Result{}, err
	}
	doc, gaps, err := backup.Create(ctx, s.Clients, s.Store, networkLock, options)
	if err != nil {
		return step.Result{}, err
	}
	size, err := cfg.To.Write(ctx, s.Clients, doc, cfg.DryRun)
	if err != nil {
		return step.Result{}, err
	}
	contents := describeContents(doc)
	if len(gaps.Failures) > 0 {
		return step.Result{}, fault.New(fault.Config, "the backup of network %s is incomplete, and has only %s", vnet.Name, contents).
			Because("%s", fault.JoinClauses(gaps.Failures)).
			WithAdvice("keep your earlier backups, and restore what is lost: %s; for a lost candidate, add its name to spec.retired; "+
				"for operator keys outside the cluster, set spec.keys.offline", remedy.Restore())
	}
	message := fmt.Sprintf("backup of network %s: %s, %s, %d bytes", vnet.Name, plan.CountNoun(len(vnet.Status.Roster), "validator"), contents, size)
	if cfg.DryRun {
		message = fmt.Sprintf("dry run: a backup of %d bytes is not written: %s", size, contents)
	}
	if len(gaps.Elsewhere) > 0 {
		message += "; warning: " + strings.Join(gaps.Elsewhere, "; ")
	}
	return step.Result{Message: message}, nil
}

// describeContents summarizes the keys and the genesis in a backup.
func describeContents(doc *backup.Document) string {
	summary := "no keys"
	if doc.Keys != nil {
		summary = plan.CountNoun(doc.Keys.Count(backup.ConsensusKey), "consensus key") + " and " +
			plan.CountNoun(doc.Keys.Count(backup.OperatorKey), "operator key") + ", encrypted"
	}
	if doc.Genesis.HasFile() {
		return "the genesis, " + summary
	}
	return summary
}
