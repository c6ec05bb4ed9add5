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

// settingsWarnings are the warnings that a run has logged. Nodes usually share their settings, so
// each warning is logged for the first node only.
type settingsWarnings map[remedy.Advice]bool

// relay logs the unknown configuration keys that rollcall-node, the wrapper of the chain binary, has reported in the
// pods of a restarted batch.
func (logged settingsWarnings) relay(ctx context.Context, s *step.Session, u *workload.Units, batch map[int]*v1alpha1.Transition) {
	for _, o := range slices.Sorted(maps.Keys(batch)) {
		pod := u.Each[o].Pod
		if !nodepod.Runs(workload.NodeContainer(pod)) {
			continue
		}
		var warnings []remedy.Advice
		if log, err := workload.LogHead(ctx, s.Clients, pod); err != nil {
			warnings = append(warnings, remedy.New("the settings are not checked for unknown keys: %s", step.Advice(err)))
		} else if prepared := nodeapi.ReadLog(log).Prepared; prepared != nil {
			for _, text := range prepared.UnknownSettings {
				warnings = append(warnings, remedy.Text(text))
			}
		}
		for _, text := range warnings {
			if !logged[text] {
				logged[text] = true
				s.Warn(remedy.New("%s: %s", u.Order.Title(o), text))
			}
		}
	}
}
