package drift

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RestartRefused is the kind for a node that would not return after the loss or the roll of its pod.
const RestartRefused Kind = v1alpha1.ReasonRestartRefused

// Restarts has the failed restart checks of the nodes with a pending pod template.
type Restarts struct {
	// Lost has the failures for the revision that a lost pod would get, and Roll those for the pending template.
	Lost, Roll []restartcheck.Result
}

func (f *finder) restarts() {
	reported := map[string]bool{}
	for _, r := range slices.Concat(f.o.Restarts.Lost, f.o.Restarts.Roll) {
		if !reported[r.Message] {
			reported[r.Message] = true
			f.add(RestartRefused, strings.Join(r.Nodes, ", "), "cannot be restarted: "+r.Message, remedy.New("not repaired: %s", r.Fix))
		}
	}
}
