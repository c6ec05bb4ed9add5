package drift

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RestartRefused is the kind of drift in which a node would not start again if its pod were lost or restarted.
const RestartRefused diag.Reason = v1alpha1.ReasonRestartRefused

// RestartFailures lists the nodes that would fail to start after a restart. Only nodes whose pod template has an
// undeployed change are checked.
type RestartFailures struct {
	// IfPodLost has the failures for the revision that a lost pod would get. IfRolled has the failures for the changed
	// template, which a rolling restart would deploy.
	IfPodLost, IfRolled []diag.Finding
}

func (f *finder) reportRestartFailures() {
	reported := map[string]bool{}
	for _, failure := range slices.Concat(f.options.RestartFailures.IfPodLost, f.options.RestartFailures.IfRolled) {
		if !reported[failure.Message] {
			reported[failure.Message] = true
			f.add(RestartRefused, strings.Join(failure.Subjects, ", "), "cannot be restarted: "+failure.Message,
				remedy.New("not repaired: %s", failure.Advice))
		}
	}
}
