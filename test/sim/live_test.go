//go:build sim

package sim

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var (
	unwitnessed = history.Setup{Sole: true}
	witnessed   = history.Setup{Sole: true, Witnesses: true}
)

func lasting(kind history.Kind, seconds int) action { return action{Kind: kind, N: seconds} }

func init() {
	maps.Copy(scenarios, map[string]history.History{
		"blind-trial":                       scenario(unwitnessed, on(history.RollCrashing, 0)),
		"yield-to-upgrade":                  scenario(witnessed, on(history.Handover, 0), on(history.DeclareUpgrade, 0).at("start the step load-keys", 0)),
		"previous-settings-after-a-retry":   scenario(unwitnessed, on(history.RollBadSettings, 0).interruptedAt(history.Retried, "delete the pod of validator-0")),
		"previous-settings-after-the-proof": scenario(unwitnessed, on(history.RollBadSettings, 0).interruptedAt(history.Retried, "record the phase Failed")),
		"unobserved-key":                    scenario(unwitnessed, on(history.Handover, 0)),
		"witness-lag":                       scenario(witnessed, lasting(history.WitnessesLag, 150), on(history.Handover, 0)),
		"witness-agreement": scenario(history.Setup{Sole: true, Witnesses: true, Watcher: true},
			on(history.FreezeNode, 0), lasting(history.WitnessForked, 25).during(0, 30*time.Second)),
		"upgrade-own-evidence": scenario(witnessed, lasting(history.Isolate, 45), on(history.Upgrade, 0).during(0, 12*time.Second)),
	})
}

// A refusal violates no invariant, so the outcomes for a sole validator are checked here.
func TestSoleValidator(t *testing.T) {
	outcome := func(h history.History) (string, error) {
		r := play(t, h, false)
		trace := h.String() + "\n" + strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		return trace, r.Commands[len(r.Commands)-1].Err
	}
	tolerated := []history.Kind{
		history.WitnessDown, history.WitnessFrozen, history.WitnessLimited, history.WitnessBalanced, history.WitnessPruned, history.WitnessesLag,
	}
	for _, command := range []history.Kind{history.RollTemplate, history.Upgrade, history.Rotate, history.Handover, history.HandoverOut} {
		for _, trouble := range tolerated {
			trace, err := outcome(scenario(witnessed, lasting(trouble, 150), on(command, 0)))
			require.NoError(t, err, trace)
		}
		for trouble, code := range map[history.Kind]fault.Code{history.WitnessForked: fault.Refused, history.WitnessOtherChain: fault.Config} {
			trace, err := outcome(scenario(witnessed, lasting(trouble, 10), on(command, 0)))
			require.Equal(t, code, fault.CodeOf(err), trace)
		}
	}
	for _, h := range []history.History{scenarios["unobserved-key"], scenario(witnessed, lasting(history.WitnessesDown, 20), on(history.Handover, 0))} {
		trace, err := outcome(h)
		require.Equal(t, fault.Refused, fault.CodeOf(err), trace)
		require.NotContains(t, trace, "is created", "no pod was replaced")
	}
}
