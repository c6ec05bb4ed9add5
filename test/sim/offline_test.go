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

func init() {
	maps.Copy(scenarios, map[string]history.History{
		"unjail-synced":       scenario(history.Setup{}, action{Kind: history.Isolate, Validator: 2, N: 150}, on(history.Unjail, 2).during(0, 80*time.Second)),
		"protect-delegations": scenario(history.Setup{Protected: true}, on(history.Remove, 2)),
	})
}

// A refusal violates no invariant, so the exit codes of the operator's commands are checked here.
func TestOperatorOutcomes(t *testing.T) {
	const ok, sign, refused = fault.OK, fault.SignatureRequired, fault.Refused
	offline, keyless := history.Setup{Keyless: true, Offline: true}, history.Setup{Sole: true, Witnesses: true, Keyless: true}
	sole, protected := keyless, history.Setup{Protected: true, Watcher: true}
	sole.Offline = true
	submit, again, keep := on(history.SubmitSigned, 0), on(history.SubmitAgain, 0), on(history.Sign, 0)
	jail, unjail := lasting(history.Isolate, 70), on(history.Unjail, 0).during(0, 85*time.Second)
	for name, c := range map[string]struct {
		history history.History
		codes   []fault.Code
	}{
		"no key is needed":          {scenario(keyless, on(history.RollTemplate, 0), on(history.Upgrade, 0), on(history.Handover, 0)), []fault.Code{ok, ok, ok}},
		"a key is needed":           {scenario(keyless, jail, unjail), []fault.Code{fault.Config}},
		"unjail with a key":         {scenario(history.Setup{}, jail, unjail), []fault.Code{ok}},
		"unjail offline":            {scenario(sole, jail, unjail, submit, again), []fault.Code{sign, ok, refused}},
		"unjail, not synced":        {scenarios["unjail-synced"], []fault.Code{refused}},
		"unjail after a stale read": {scenario(history.Setup{}, lasting(history.Isolate, 105), unjail), []fault.Code{ok}},
		"rotate":                    {scenario(sole, on(history.Rotate, 0), submit), []fault.Code{sign, ok}},
		"stake two":                 {scenario(offline, scaleTo(7), submit, submit), []fault.Code{sign, sign, ok}},
		"unstake":                   {scenario(offline, scaleTo(4), submit, again), []fault.Code{sign, ok, refused}},
		"replace":                   {scenario(offline, on(history.Replace, 2), submit, submit), []fault.Code{sign, sign, ok}},
		"a withdrawn removal":       {scenario(offline, on(history.Remove, 2), keep, on(history.Reinstate, 2), again), []fault.Code{sign, ok, refused}},
		"a withdrawn scale-up":      {scenario(offline, scaleTo(6), keep, scaleTo(5), again), []fault.Code{sign, ok, refused}},
		"a repeated command":        {scenario(offline, scaleTo(6), keep, scaleTo(6), again), []fault.Code{sign, sign, ok}},
		"delegations":               {scenario(protected, on(history.Remove, 2), on(history.RemoveConfirmed, 2)), []fault.Code{refused, ok}},
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, c.history, false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			var codes []fault.Code
			for _, command := range r.Commands {
				codes = append(codes, fault.CodeOf(command.Err))
			}
			require.Equal(t, c.codes, codes, trace)
		})
	}
}
