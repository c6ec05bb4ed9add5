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
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

func TestNoOperationStopsAPodThatACheckRefuses(t *testing.T) {
	checks := admission.Checks
	t.Cleanup(func() { admission.Checks = checks })
	var refused atomic.Bool
	admission.Checks = append(slices.Clone(checks), admission.Check{Of: admission.Stop, Refuse: func(context.Context, admission.Subject) error {
		refused.Store(true)
		return fault.New(fault.Refused, "a maintenance freeze is in effect").Hint("%s", remedy.Status())
	}})
	stopsNoPod := regexp.MustCompile(`/(scale-up|handover-in|unjail)$`)
	for _, part := range single.Parts() {
		name := part.String()
		if !strings.HasPrefix(name, "each/") && !slices.Contains([]string{"shared/scale-down", "clusters/handover-to", "deployments/resync"}, name) {
			continue
		}
		refused.Store(false)
		trace := strings.Join(play(t, single.Case{Part: part}.History(), false).Trace, "\n")
		assert.NotRegexp(t, `delete pods/validator|controller deletes|replicas:0`, trace, name)
		assert.Equal(t, !stopsNoPod.MatchString(name), refused.Load(), "whether %s has reached the check", name)
	}
}
