package checkup

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Restarts runs the checks that precede every restart, for each restart that could happen now.
func Restarts(ctx context.Context, s Snapshot) []diag.Finding {
	isValidator := func(name string) bool {
		ordinal, _ := s.NodeStates.Layout.Ordinal(name)
		return !roster.IsFollower(ordinal)
	}
	found := s.Report(ctx, restartcheck.PossibleRestarts(s.NodeStates, s.NodeStates.ExpectedNodes()))
	found = slices.DeleteFunc(found, func(f diag.Finding) bool {
		return f.Check == diag.UntriedChange && (f.Advice.IsEmpty() || f.Reason == restartcheck.ReasonEditedConfigMap && len(s.EditedSettings) > 0)
	})
	for i, f := range found {
		if f.Check == diag.UntriedChange && f.Severity == diag.Failed {
			found[i].Message = "a drain waits, because " + f.Message
		}
		// A problem of followers endangers no voting power. A scheduling problem is a routine cordon, or a lost Kubernetes node,
		// which has a finding of its own. An untried change is the normal state before a roll.
		if f.Check == diag.Scheduling || f.Check == diag.UntriedChange || !slices.ContainsFunc(f.Subjects, isValidator) {
			found[i].Severity = min(f.Severity, diag.Warning)
		}
	}
	return found
}

// UpgradeHazards finds the settings that would hinder an upgrade or a recovery.
func UpgradeHazards(ctx context.Context, s Snapshot) []diag.Finding {
	switch hazards, err := hazard.FindInNetwork(ctx, s.Clients, s.Network, s.NodeStates); {
	case err != nil:
		return only(diag.New(diag.UpgradeHazards, diag.Unknown, "%s", fault.Message(err)))
	case len(hazards) > 0:
		return hazards
	}
	return only(diag.New(diag.UpgradeHazards, diag.OK, "no visible setting hinders an upgrade or a recovery"))
}

// PlanWarnings words hazards for the plan of an operation. Of the checks that could not be made, it keeps only the one that could
// block the operation. The others are skipped in every run, because its ServiceAccount lacks the permissions for them.
func PlanWarnings(hazards []diag.Finding) (warnings []remedy.Advice) {
	for _, f := range hazards {
		if f.Severity >= diag.Warning {
			warnings = append(warnings, remedy.New("%s; %s", f.Message, f.Advice))
		} else if f.Check == diag.DoubleSignHeight {
			warnings = append(warnings, remedy.New("%s; check it with: %s", f.Message, remedy.Doctor()))
		}
	}
	return warnings
}
