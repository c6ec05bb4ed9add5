//go:build sim

package sim

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

func TestNoOperationStopsAPodThatACheckRefuses(t *testing.T) {
	checks := precondition.Checks
	t.Cleanup(func() { precondition.Checks = checks })
	freeze := fault.New(fault.Refused, "a maintenance freeze is in effect").WithAdvice("%s", remedy.Status())
	var refused, late atomic.Bool
	precondition.Checks = append(slices.Clone(checks), precondition.Check{Action: precondition.Stop, Verify: func(_ context.Context, x precondition.Subject) error {
		if x.Purpose != precondition.Eviction && !refused.Swap(true) { // the drain guard asks too
			planning := x.Session.Step == "plan" || x.Session.Step == "await-height"
			late.Store(!planning || network.TransitionOf(x.Session.Network, x.Ordinal) != nil)
		}
		return freeze
	}})
	stopsNoPod := regexp.MustCompile(`/(scale-up|unjail)$`)
	followsARefusedCommand := regexp.MustCompile(`/(reinstate|restore|handover-floor)$`)
	for _, part := range single.Parts() {
		name := part.String()
		if !strings.HasPrefix(name, "each/") && !slices.Contains([]string{"shared/scale-down", "clusters/handover-to", "deployments/resync"}, name) {
			continue
		}
		refused.Store(false)
		late.Store(false)
		h := single.Case{Part: part}.History()
		trace := strings.Join(play(t, h, false).Trace, "\n")
		assert.NotRegexp(t, `delete pods/validator|controller deletes|replicas:0`, trace, name)
		assert.Equal(t, !stopsNoPod.MatchString(name), refused.Load(), "whether %s has reached the check", name)
		assert.False(t, late.Load(), "%s has reached the check only after its plan", name)

		if !stopsNoPod.MatchString(name) && !followsARefusedCommand.MatchString(name) {
			h.Actions[len(h.Actions)-1].DryRun = true
			assert.ErrorContains(t, playWith(t, h, Options{Unsettled: true}).LastErr, "maintenance freeze", "the dry run of %s", name)
		}
	}
}
