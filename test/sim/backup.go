package sim

import (
	"os"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/backupstate"
	"github.com/rollcall-dev/rollcall/steps/restorestate"
	"github.com/rollcall-dev/rollcall/test/history"
)

// This file runs the steps backup-state and restore-state, and records what a restore asks for.

// backups is the user's backup file.
type backups struct {
	file string
	// written is true once the file holds a backup.
	written bool
}

// backupCommand makes a job write or restore the backup.
func (w *world) backupCommand(j *job, a history.Action) {
	if a.Kind == history.Restore {
		j.work, j.variables["From"] = runStep(restorestate.Step), backup.Location(w.backups.file)
		w.requestRestore()
		return
	}
	if w.backups.file == "" {
		file, err := os.CreateTemp("", "rollcall-sim-backup-")
		if w.must(err); err != nil {
			return
		}
		w.backups.file = file.Name()
		w.must(file.Close())
	}
	j.work, j.variables["To"] = runStep(backupstate.Step), backup.Location(w.backups.file)
	j.variables["WithoutKeys"] = true
}

// requestRestore records that the user asks for the count and the members of the backup (I4).
func (w *world) requestRestore() {
	text, err := os.ReadFile(w.backups.file)
	w.must(err)
	doc, err := backup.Parse(text, w.backups.file)
	if w.must(err); err != nil {
		return
	}
	saved, err := doc.RestoredNetwork(nil)
	if w.must(err); err != nil {
		return
	}
	w.RequestCount(int(network.TargetCount(saved, network.CountInputs{})))
	for _, v := range w.validators {
		if slices.Contains(saved.Status.Members, v.name) {
			w.RequestMember(v.name)
		} else {
			w.RequestNonMember(v.name)
		}
	}
}

func (w *world) removeBackup() {
	if w.backups.file != "" {
		w.must(os.Remove(w.backups.file))
	}
}
