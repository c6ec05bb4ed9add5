//go:build sim

package sim

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	unnameBinary   history.Kind = "the binary reports no name"
	renameBinary   history.Kind = "the binary reports another name than that of its file"
	disableServers history.Kind = "NAME runs neither a gRPC nor a REST server"
	overrideHalt   history.Kind = "the start script of NAME passes --halt-height=0"
	fixScript      history.Kind = "fix the start script of NAME"
	setOwnHalt     history.Kind = "the node of NAME has halt-height N in app.toml"
	nameVariable   history.Kind = "set the chain option haltHeightVariable"
)

func init() {
	change := func(d daemon, validators ...*validator) {
		for _, v := range validators {
			v.daemon = d
			if v.container != nil {
				d.configure(&v.container.node)
			}
		}
	}
	maps.Copy(topicActions, map[history.Kind]func(*world, history.Action, *validator){
		unnameBinary:   func(w *world, _ history.Action, _ *validator) { change(daemon{unnamed: true}, w.validators...) },
		renameBinary:   func(w *world, _ history.Action, _ *validator) { change(daemon{renamed: true}, w.validators...) },
		disableServers: func(_ *world, _ history.Action, v *validator) { change(daemon{serverless: true}, v) },
		overrideHalt:   func(_ *world, _ history.Action, v *validator) { change(daemon{overridden: true}, v) },
		fixScript:      func(_ *world, _ history.Action, v *validator) { change(daemon{}, v) },
		setOwnHalt:     func(_ *world, a history.Action, v *validator) { v.container.node.HaltHeight = int64(a.N) },
		nameVariable: func(w *world, _ history.Action, _ *validator) {
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"chain":{"options":{%q:%q}}}}`, chain.HaltVariableOption, daemonHaltVariable)
		},
	})
}

func TestAHaltHeightWithoutRollcallNode(t *testing.T) {
	const upgraded, forked = "event Upgraded", "created: chain:v1-fork"
	plain, each := history.Setup{Unguarded: true, Watcher: true}, history.Setup{Unguarded: true, Watcher: true, Each: true, DriftReport: true}
	ok, refused := []fault.Code{fault.OK}, []fault.Code{fault.Refused}
	run, deployments := action{Kind: history.UpgradeAtHeight, N: 300}, deployed
	deployments.Watcher = true
	cases := map[string]upgradeOutcome{
		"one StatefulSet":        {history: scenario(plain, run), codes: ok, shows: upgraded},
		"a StatefulSet for each": {history: scenario(each, run), codes: ok, shows: upgraded},
		"Deployments":            {history: scenario(deployments, run), codes: ok, shows: upgraded},
		"nodes that exit":        {history: scenario(history.Setup{Unguarded: true, ExitsAtHalt: true, OnDelete: true, Sidecar: true}, run), codes: ok},
		"nodes that halt late":   {history: scenario(history.Setup{Unguarded: true, LateHalt: true}, run), codes: ok},
		"failing queries":        {history: scenario(history.Setup{Unguarded: true, World: history.World{FailedQueries: 5}}, run), codes: ok},
		"withdrawn": {
			history: scenario(plain, action{Kind: history.DeclareHaltHeight, N: 400}, on(history.WithdrawUpgrades, 0).after(2*time.Minute), on(reportEntries, 0).after(6*time.Minute)),
			shows:   `halt height \d+\n`, lacks: "ChainHalted",
		},
		"a named variable": {history: scenario(plain, on(unnameBinary, 0), on(nameVariable, 0), run), codes: ok},
		"a wrong name costs one restart": {
			history: scenario(plain, on(renameBinary, 0), run), codes: refused,
			shows: "UpgradeUnprepared.*validator-0 did not confirm.*OTHERD_HALT_HEIGHT", lacks: "validator-1 is created",
		},
		"a corrected name":         {history: scenario(each, on(renameBinary, 0), run, on(nameVariable, 0)), codes: refused, shows: upgraded},
		"a corrected start script": {history: scenario(plain, on(overrideHalt, 2), run, on(fixScript, 2), on(history.RollOne, 2)), codes: []fault.Code{fault.Refused, fault.OK}, shows: upgraded},
	}
	for _, ordinal := range []int{2, 4} {
		for name, setup := range map[string]history.Setup{"a shared StatefulSet": plain, "its own StatefulSet": each, "a Deployment": deployments} {
			cases[fmt.Sprintf("node %d in %s ignores the variable", ordinal, name)] = upgradeOutcome{
				history: scenario(setup, on(overrideHalt, ordinal), run), codes: refused,
				shows: fmt.Sprintf(`UpgradeUnprepared.*validator-%d did not confirm.* %[1]d other nodes would stop(?s:.*)HaltHeightAbandoned`, ordinal), lacks: forked + "|ChainHalted",
			}
		}
	}
	requireUpgradeOutcomes(t, cases)
}

func TestADryRunAgreesAboutTheHaltVariable(t *testing.T) {
	for refusal, before := range map[string]action{
		"set the chain option haltHeightVariable": on(unnameBinary, 0),
		"could not confirm a halt height":         on(disableServers, 3),
		"in its own settings":                     {Kind: setOwnHalt, N: 90000},
		"has a pending change":                    on(history.EditTemplate, 0),
	} {
		for _, dryRun := range []bool{true, false} {
			r := playWith(t, scenario(history.Setup{Unguarded: true}, before, action{Kind: history.UpgradeAtHeight, N: 300, DryRun: dryRun}), Options{Unsettled: true})
			require.Nil(t, r.Violation)
			require.ErrorContains(t, r.LastErr, refusal)
			require.Equal(t, fault.Refused, fault.CodeOf(r.LastErr))
			require.NotContains(t, strings.Join(r.Trace, "\n"), "is created")
		}
	}
}

func TestAKilledRunSpreadsNoUnconfirmedHaltHeight(t *testing.T) {
	for effect := 8; effect <= 18; effect += 2 {
		run := action{Kind: history.UpgradeAtHeight, N: 300}.killedAfter(effect)
		r := play(t, scenario(history.Setup{Unguarded: true, Watcher: true}, on(overrideHalt, 0), run), false)
		trace := strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		require.Regexp(t, "UpgradeUnprepared.*validator-0 did not confirm", trace)
		require.NotContains(t, trace, "validator-1 is created")
	}
}
