//go:build sim

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	stakeManually   history.Kind = "a person stakes NAME with the chain's CLI"
	unstakeManually history.Kind = "a person unstakes NAME with the chain's CLI"
	delegate        history.Kind = "another account delegates to NAME"
	restoreStakes   history.Kind = "set spec.drift.restoreStakes"
	recreateNetwork history.Kind = "delete the ValidatorNetwork, and apply it again"
)

func init() {
	for kind, message := range map[history.Kind]chainmodel.Message{stakeManually: chainmodel.Stake, unstakeManually: chainmodel.Unstake} {
		topicActions[kind] = func(w *world, _ history.Action, v *validator) {
			w.edited()
			w.chain.BroadcastNext(chainmodel.Tx{Message: message, Operator: v.operator, Key: consensusKeys()[v.index].address, Power: stakePower})
			v.manualTx = message
			if message == chainmodel.Unstake {
				w.Lowest--
			} else if v.lacksPod() {
				v.recordWhile(stakedNoPod, (*validator).lacksPod)
			}
			if w.network().Spec.Drift.RestoresStakes() {
				w.allowUndo(v)
			}
		}
	}
	topicActions[delegate] = func(_ *world, _ history.Action, v *validator) { v.delegations = "20000000stake" }
	topicActions[restoreStakes] = func(w *world, _ history.Action, _ *validator) {
		w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"drift":{"restoreStakes":true}}}`)
	}
	topicActions[recreateNetwork] = func(w *world, _ history.Action, _ *validator) {
		w.edited()
		w.cluster.Remove(cluster.Networks, networkName)
		w.applyManifests()
	}
}

// later lets the chain and the watcher react to the previous action first.
func (a action) later() action {
	a.Delay = 30 * time.Second
	return a
}

var _ = addScenarios(map[string]history.History{
	"manual-stake": scenario(history.Setup{Watcher: true}, on(unstakeManually, 4)),
})

// anyTx matches a stake or an unstake of Rollcall in a trace.
const anyTx = `#\d+: (un)?stake validator`

func TestAStakeThatAPersonHasChanged(t *testing.T) {
	const (
		ok, refused = fault.OK, fault.Refused
		ready       = "Ready=true"
		withdrawal  = `NotStaked: validator-2 was unstaked outside Rollcall \(to keep that, run kubectl rollcall remove validator-2; to undo it, run kubectl rollcall scale 5\)`
		stake       = `StakedButGone: validator-2 was staked outside Rollcall(, and has no pod)? \(to keep that, run kubectl rollcall reinstate validator-2; to undo it, run kubectl rollcall remove validator-2\)`
	)
	unstaked := []action{on(unstakeManually, 2)}
	staked := []action{scaleTo(6), on(history.Remove, 2), on(stakeManually, 2)}
	scaleVnet := func(n int) action { return action{Kind: history.ScaleNetwork, N: n} }
	scaleSet := func(n int) action { return action{Kind: history.ScaleSet, N: n} }
	type outcome struct {
		before       []action
		then         []action
		codes        []fault.Code
		shows, lacks string
		// except is a layout to which the case does not apply.
		except string
	}
	for name, c := range map[string]outcome{
		"an unstake is reported":                  {before: unstaked, shows: withdrawal, lacks: anyTx},
		"remove keeps an unstake":                 {before: unstaked, then: []action{on(history.Remove, 2)}, codes: []fault.Code{ok}, shows: ready, lacks: anyTx},
		"the same count undoes an unstake":        {before: unstaked, then: []action{scaleTo(5)}, codes: []fault.Code{ok}, shows: ready},
		"reconcile finishes an accepted undo":     {before: unstaked, then: []action{scaleTo(5).killedAt("record the plan")}, codes: []fault.Code{fault.Unexpected}, shows: ready},
		"a scale-up is refused":                   {before: unstaked, then: []action{scaleTo(6)}, codes: []fault.Code{refused}, shows: "result: .*validator-2 was unstaked outside", lacks: anyTx},
		"a scale-down is refused":                 {before: unstaked, then: []action{scaleTo(4)}, codes: []fault.Code{refused}, shows: "result: .*validator-2 was unstaked outside", lacks: anyTx},
		"a higher count stakes only the new one":  {before: unstaked, then: []action{scaleVnet(6)}, shows: "Staked: validator-5"},
		"a lower count unstakes no other":         {before: unstaked, then: []action{scaleVnet(4)}, shows: withdrawal, lacks: anyTx},
		"more replicas stake only the new one":    {before: unstaked, then: []action{scaleSet(6)}, shows: "Staked: validator-5", except: "each"},
		"missing pods return without a stake":     {before: unstaked, then: []action{scaleSet(2)}, shows: "scaled from 2 to 5", lacks: anyTx, except: "each"},
		"a replacement keeps an unstake":          {before: unstaked, then: []action{on(history.Replace, 1)}, codes: []fault.Code{ok}, shows: "Unstaked: validator-1"},
		"a roll keeps an unstake":                 {before: unstaked, then: []action{on(history.RollOne, 2)}, codes: []fault.Code{ok}, shows: withdrawal},
		"a dead run is no request":                {before: unstaked, then: []action{on(history.Remove, 1).killedAt("start the step plan")}, codes: []fault.Code{fault.Unexpected}, shows: withdrawal, lacks: anyTx},
		"a restored backup is no request":         {before: []action{on(history.Backup, 0), on(unstakeManually, 2)}, then: []action{on(history.Restore, 0)}, codes: []fault.Code{ok, ok}, shows: withdrawal},
		"a recreated network keeps an unstake":    {before: []action{on(unstakeManually, 4)}, then: []action{on(recreateNetwork, 0)}, lacks: anyTx},
		"reinstate undoes no other unstake":       {before: []action{scaleTo(6), on(unstakeManually, 2), on(unstakeManually, 3)}, then: []action{on(history.Reinstate, 2)}, codes: []fault.Code{ok, refused}, except: "no watcher"},
		"an unstake during a scale-up is kept":    {before: []action{scaleTo(6), on(unstakeManually, 2).at("record the plan", 0)}, codes: []fault.Code{refused}, shows: "Staked: validator-5"},
		"the retry of a scale-up is no request":   {before: []action{scaleTo(6).interruptedAt(history.Retried, "start the step stake"), on(unstakeManually, 2).at("record the plan", 0)}, codes: []fault.Code{refused}},
		"an unstake after a killed stake is kept": {before: []action{scaleTo(6).killedAt("start the step verify-consensus"), on(unstakeManually, 5)}, codes: []fault.Code{fault.Unexpected}},
		"restoreStakes undoes an unstake":         {before: []action{on(restoreStakes, 0), on(unstakeManually, 2)}, shows: "(?s)Staked: validator-2.*" + ready},

		"a stake is reported":                  {before: staked, codes: []fault.Code{ok, ok}, shows: stake},
		"reinstate keeps a stake":              {before: staked, then: []action{on(history.Reinstate, 2)}, codes: []fault.Code{ok, ok, ok}, shows: ready},
		"remove undoes a stake":                {before: staked, then: []action{on(history.Remove, 2)}, codes: []fault.Code{ok, ok, ok}, shows: ready},
		"the removal of another keeps it":      {before: []action{scaleTo(6), scaleTo(5), on(history.Replace, 1), on(history.Remove, 5), scaleTo(5), on(stakeManually, 1)}, then: []action{on(history.Remove, 3)}, codes: []fault.Code{ok, ok, ok, ok, ok, ok}, except: "each"},
		"a stake without a pod is kept":        {before: []action{scaleTo(6), scaleTo(5), on(stakeManually, 5)}, codes: []fault.Code{ok, ok}, shows: "validator-5 was staked outside Rollcall"},
		"a lower count keeps a stake":          {before: staked, then: []action{scaleVnet(4)}, codes: []fault.Code{ok, ok}, shows: stake},
		"restoreStakes undoes a stake":         {before: slices.Concat([]action{on(restoreStakes, 0)}, staked), codes: []fault.Code{ok, ok}, shows: ready},
		"a confirmed stake can leave by count": {before: staked, then: []action{on(history.Reinstate, 2), scaleTo(4)}, codes: []fault.Code{ok, ok, ok, ok}, shows: ready},
	} {
		for layout, setup := range map[string]history.Setup{"shared": {Watcher: true}, "each": {Each: true, Watcher: true}, "no watcher": {}} {
			if c.except == layout {
				continue
			}
			t.Run(name+"/"+layout, func(t *testing.T) {
				actions := slices.Clone(c.before)
				for _, a := range c.then {
					actions = append(actions, a.later())
				}
				expectedTrace{history: scenario(setup, actions...), codes: c.codes, shows: c.shows, lacks: c.lacks}.check(t)
			})
		}
	}
	t.Run("the policy restore undoes an unstake", func(t *testing.T) {
		expectedTrace{history: scenario(history.Setup{Restores: true}, unstaked...), shows: "(?s)Staked: validator-2.*" + ready}.check(t)
	})
}

func TestDelegationsOfOtherAccounts(t *testing.T) {
	const ok, refused, confirm = fault.OK, fault.Refused, "kubectl rollcall scale 4 --abandon-delegations"
	with := func(actions ...action) history.History {
		return scenario(history.Setup{Watcher: true}, append([]action{on(delegate, 4)}, actions...)...)
	}
	for name, c := range map[string]expectedTrace{
		"a scale-down is refused":    {history: with(scaleTo(4)), codes: []fault.Code{refused}, shows: "result: .*20000000stake"},
		"a replacement stakes none":  {history: with(on(history.Replace, 4)), codes: []fault.Code{refused}, lacks: anyTx},
		"a confirmed removal works":  {history: with(on(history.RemoveConfirmed, 4)), codes: []fault.Code{ok}, shows: "Ready=true"},
		"other validators may leave": {history: with(on(history.Remove, 2)), codes: []fault.Code{ok}, shows: "Ready=true"},
		"a lower count waits":        {history: with(action{Kind: history.ScaleNetwork, N: 4}), shows: confirm, lacks: anyTx},
		"fewer replicas are scaled back": {
			history: with(action{Kind: history.ScaleSet, N: 4}), shows: "(?s)" + confirm + ".*Ready=true", lacks: anyTx,
		},
		"a delegation after the plan is found": {
			history: scenario(history.Setup{}, scaleTo(4), on(delegate, 4).at("write status.wanted in the step plan", 0)), codes: []fault.Code{refused}, lacks: anyTx,
		},
	} {
		t.Run(name, c.check)
	}
}
