package sim

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// subject is what an action of the user changes, and what the result of a command depends on.
type subject int

const (
	members subject = iota
	templates
	secrets
	subjects // their number
)

var allSubjects = []subject{members, templates, secrets}

func subjectsOf(k history.Kind) []subject {
	switch k {
	case history.Backup:
		return nil
	case history.Scale, history.Remove, history.RemoveConfirmed, history.Replace, history.Reinstate, history.ScaleNetwork, history.ScaleSet, history.ClearRetired:
		return []subject{members}
	case history.Roll, history.RollOutdated, history.RollOne, history.RollTemplate, history.RollCrashing, history.RollSilent, history.RollUnpullable, history.RollNoRollback,
		history.RollCrashingOne, history.RollStarved, history.RollMigrating, history.RollBadSettings, history.EditTemplate, history.BreakTemplate, history.BreakImage, history.Reapply,
		history.Upgrade, history.UpgradeProposed, history.DeclareUpgrade, history.StageUpgrade, history.PostponeUpgrade, history.CancelUpgrade:
		return []subject{templates}
	case history.Rotate, history.Handover, history.HandoverOut, history.PrepareHandover, history.DeleteSecret:
		return []subject{secrets}
	}
	return allSubjects
}

func (w *world) editedSubjects(changed []subject) {
	w.editedAt = time.Now()
	for _, s := range changed {
		w.edits[s]++
	}
}

// undisturbed reports whether the user has left the subjects of a command alone since its start.
func (w *world) undisturbed(k history.Kind, atStart [subjects]int) bool {
	return !slices.ContainsFunc(subjectsOf(k), func(s subject) bool { return w.edits[s] != atStart[s] })
}
