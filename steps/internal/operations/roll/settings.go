package roll

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// settingsWarnings is the set of warnings about node settings that a run has logged. Nodes usually share their
// settings, so each warning is logged for the first node only.
type settingsWarnings map[remedy.Advice]bool

// logUnknownSettings logs the unknown configuration keys of the restarted nodes in batch. It reads them from the pod's
// log, where rollcall-node, the optional wrapper of the chain's binary, reports them at startup.
func (logged settingsWarnings) logUnknownSettings(
	ctx context.Context, session *step.Session, states *workload.NodeStates, batch map[int]*v1alpha1.Transition,
) {
	for _, ordinal := range slices.Sorted(maps.Keys(batch)) {
		pod := states.ByOrdinal[ordinal].Pod
		if !nodepod.UsesWrapper(workload.NodeContainer(pod)) {
			continue
		}
		var warnings []remedy.Advice
		if log, err := workload.LogHead(ctx, session.Clients, pod); err != nil {
			warnings = append(warnings, remedy.New("the settings are not checked for unknown keys: %s", step.ErrorAdvice(err)))
		} else if prepared := nodeapi.ParseReports(log).Prepared; prepared != nil {
			for _, text := range prepared.UnknownSettings {
				warnings = append(warnings, remedy.Text(text))
			}
		}
		for _, text := range warnings {
			if !logged[text] {
				logged[text] = true
				session.Warn(remedy.New("%s: %s", states.Layout.DisplayName(ordinal), text))
			}
		}
	}
}
