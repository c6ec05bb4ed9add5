//go:build sim

package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

const sentryA, sentryB, rpcNode = history.SentryA, history.SentryB, history.RPCNode

var (
	behindSharedSet = history.Setup{Resyncs: true, World: history.World{Stakes: fourEqual, Followers: history.FollowersTogether}}
	behindOwnSets   = history.Setup{Each: true, Unguarded: true, Resyncs: true, ExitsAtHalt: true, NodeStatus: true, World: history.World{Stakes: fourEqual, Followers: history.FollowersApart}}
	soleBehind      = history.Setup{Sole: true, Each: true, Unguarded: true, Resyncs: true, DriftReport: true, World: history.World{Followers: history.FollowersApart}}

	atHaltHeight = action{Kind: history.UpgradeAtHeight, N: 200}
	recoverFixed = on(history.RecoverImage, 0).after(10 * time.Second)
	// observed gives the StatefulSet controller the time to see an edit before reconcile runs.
	observed = on(doNothing, 0).after(time.Second)
	// shortly is the time after which a fault is visible.
	shortly = 10 * time.Second
)

var _ = addScenarios(map[string]history.History{
	"followers-after-a-rollback": scenario(history.Setup{Sole: true, Each: true, DriftRoll: true, World: soleBehind.World}, on(history.RollSilent, 0)),
	"followers-halt-first":       scenario(history.Setup{Sole: true, World: soleBehind.World}, on(history.Upgrade, 0), isolated(0, 25).at("start the step roll", 0)),
	"last-sentry":                scenario(behindSharedSet, on(history.RollOne, sentryA), on(history.CorruptData, sentryB).at("start the step roll", 0)),
})

func rollingDrift(s history.Setup) history.Setup {
	s.DriftRoll = true
	return s
}

func (a action) pausing() action {
	a.AllowPause = true
	return a
}

// followerCase is a history that ends with a ready network.
type followerCase struct {
	history.History
	code fault.Code // of the last command
	// created counts the new pods, and is not checked if negative.
	created int
	// down are the followers that do not follow the chain at the end.
	down string
	// shows is a pattern for the trace and the printed plans.
	shows string
}

func (c followerCase) play(t *testing.T) (r Result, report string) {
	t.Helper()
	r = play(t, c.History, false)
	report = fmt.Sprintf("%s\n%s\n%s\n%s%v", c.History, strings.Join(r.Trace, "\n"), r.Printed, r.Outcome, r.Conditions)
	require.Nil(t, r.Violation, report)
	require.True(t, r.Ready, report)
	require.Equal(t, c.down, strings.Join(r.Down, " "), report)
	return r, report
}

// checkFollowerCases also requires that a dry run of the last action refuses what the run refuses.
func checkFollowerCases(t *testing.T, cases map[string]followerCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r, report := c.play(t)
			require.Equal(t, c.code, fault.CodeOf(r.LastErr), report)
			if c.created >= 0 {
				require.Equal(t, c.created, strings.Count(report, " is created: "), report)
			}
			require.True(t, regexp.MustCompile(c.shows).MatchString(report), "no match for %q:\n%s", c.shows, report)
			require.Empty(t, regexp.MustCompile(`the chain jails \S+\n|reconcile-\d+ exits [1-9].*`).FindString(report), report)

			c.Actions = slices.Clone(c.Actions)
			if last := &c.Actions[len(c.Actions)-1]; last.Kind.IsCommand() {
				last.DryRun = true
				if c.code == fault.TimedOut {
					c.code = fault.OK
				}
				err := playWith(t, c.History, Options{Unsettled: true}).LastErr
				require.Equal(t, c.code, fault.CodeOf(err), "the dry run: %v", err)
			}
		})
	}
}

func TestFollowersInEachOperation(t *testing.T) {
	for name, s := range map[string]history.Setup{"shared": behindSharedSet, "own": behindOwnSets, "sole": soleBehind} {
		nodes := 7
		if s.Sole {
			nodes = 4
		}
		cases := map[string]followerCase{
			"roll":         {scenario(s, on(history.Roll, 0)), fault.OK, nodes, "", ""},
			"template":     {scenario(s, on(history.RollTemplate, 0)), fault.OK, nodes, "", ""},
			"by name":      {scenario(s, on(history.RollOne, sentryA)), fault.OK, 1, "", ""},
			"rollback":     {scenario(s, on(breakFollower, sentryA), on(history.Roll, 0)), fault.TimedOut, 2, "", "sentry-a .*was rolled back"},
			"upgrade":      {scenario(s, on(history.Upgrade, 0)), fault.OK, nodes, "", ""},
			"staged image": {scenario(s, on(stageImage, 0)), fault.OK, nodes, "", `upgrade-\d+ exits 0`},
			"declared":     {scenario(s, on(history.DeclareUpgrade, 0)), fault.OK, nodes, "", ""},
			"resync":       {scenario(s, on(history.CorruptData, sentryA), on(history.ResyncArchive, sentryA).after(shortly)), fault.OK, -1, "", "a follower's chain data"},
			"working data": {scenario(s, on(history.ResyncArchive, rpcNode)), fault.OK, -1, "", ""},
		}
		if !s.Sole { // the external validators of the model do not halt
			cases["halt height"] = followerCase{scenario(s, atHaltHeight), fault.OK, 2 * nodes, "", ""}
			cases["recover"] = followerCase{scenario(s, panics, recoverFixed), fault.OK, nodes, "", ""}
		}
		t.Run(name, func(t *testing.T) { checkFollowerCases(t, cases) })
	}
}

func TestFollowersAfterAKillAtEachEffect(t *testing.T) {
	for name, h := range map[string]history.History{
		"rollback": scenario(behindSharedSet, on(breakFollower, sentryA), on(history.Roll, 0)),
		"upgrade":  scenario(behindSharedSet, on(history.Upgrade, 0)),
		"sole":     scenario(soleBehind, on(history.Upgrade, 0)),
		"recover":  scenario(behindSharedSet, panics, recoverFixed),
	} {
		t.Run(name, func(t *testing.T) {
			whole, _ := followerCase{History: h}.play(t)
			last := &h.Actions[len(h.Actions)-1]
			for last.Interruption, last.At = history.KillAfter, 1; last.At < whole.Commands[0].Effects; last.At++ {
				r := playWith(t, h, Options{Progress: name == "recover"}) // the user repeats a recovery that has recorded nothing
				report := fmt.Sprintf("%s\n%s", h, strings.Join(r.Trace, "\n"))
				require.Nil(t, r.Violation, report)
				require.True(t, r.Ready, report)
				require.Empty(t, r.Down, report)
			}
		})
	}
}

func TestFollowersAsTheLastSentry(t *testing.T) {
	s, fails, roll := behindOwnSets, on(history.CorruptData, sentryB), on(history.RollOne, sentryA).after(shortly)
	shortWindow := soleBehind
	shortWindow.Window = 20
	checkFollowerCases(t, map[string]followerCase{
		"refused":              {scenario(s, fails, roll), fault.Refused, 0, "sentry-b", "roll sentry-a --allow-pause"},
		"pause":                {scenario(s, fails, roll.pausing()), fault.OK, 1, "sentry-b", "Pause: no blocks"},
		"rollback in a pause":  {scenario(s, fails, on(breakFollower, sentryA), roll.pausing()), fault.TimedOut, 2, "sentry-b", "was rolled back"},
		"left out":             {scenario(s, fails, on(history.Roll, 0).after(shortly)), fault.OK, 5, "sentry-b", "sentry-a is left out"},
		"left out of a deploy": {scenario(s, fails, on(history.EditTemplate, 0), on(history.RollOutdated, 0).after(shortly)), fault.TimedOut, 5, "sentry-b", "has left out a follower"},
		"reconcile":            {scenario(rollingDrift(s), fails, on(history.EditTemplate, 0).after(shortly), observed), fault.OK, 5, "sentry-b", "TemplateWaits: StatefulSet sentry0"},
		"resync":               {scenario(s, fails, on(history.ResyncByJob, sentryA).after(shortly)), fault.Refused, 0, "sentry-b", "would miss blocks"},
		"upgrade":              {scenario(s, fails, on(history.Upgrade, 0)), fault.OK, 6, "sentry-b", ""},
		"recover":              {scenario(s, on(stopFollower, sentryB), panics, recoverFixed), fault.OK, 6, "sentry-b", ""},
		"halt height":          {scenario(s, fails, atHaltHeight.after(shortly)), fault.Refused, 0, "sentry-b", "--allow-pause"},
		"halt height, pause":   {scenario(s, fails, atHaltHeight.after(shortly).pausing()), fault.OK, 12, "sentry-b", "Pause: no blocks"},
		"sole":                 {scenario(soleBehind, fails, roll), fault.OK, 1, "sentry-b", ""},
		"sole, rollback":       {scenario(soleBehind, fails, on(breakFollower, sentryA), roll), fault.TimedOut, 2, "sentry-b", "was rolled back"},
		"sole, jail budget":    {scenario(shortWindow, fails, roll), fault.Refused, 0, "sentry-b", "could get .*validator-0.* jailed"},
		"sole, left out":       {scenario(shortWindow, fails, on(editFollower, sentryA), on(editFollower, rpcNode), on(history.Roll, 0).after(shortly)), fault.OK, 1, "sentry-b", "sentry-a is left out"},
	})
}

func TestFollowersThatHaveFailedHoldUpNoValidator(t *testing.T) {
	damaged := on(history.CorruptData, rpcNode)
	for name, failure := range map[string][]action{
		"crashing": {damaged},
		"stalled":  {damaged, on(history.RollOne, rpcNode)},
		"stopped":  {on(stopFollower, rpcNode)},
		"diverged": {on(history.Diverge, rpcNode)},
	} {
		after := func(actions ...action) history.History {
			actions[0].Delay = shortly
			return scenario(rollingDrift(behindSharedSet), slices.Concat(failure, actions)...)
		}
		recovery := fault.TimedOut
		if name == "stopped" {
			recovery = fault.OK
		}
		t.Run(name, func(t *testing.T) {
			checkFollowerCases(t, map[string]followerCase{
				"roll":        {after(on(history.RollTemplate, 0)), fault.OK, -1, "rpc", "FollowerDown"},
				"upgrade":     {after(on(history.Upgrade, 0), on(history.EditTemplate, 0), observed), fault.OK, -1, "rpc", "sentry-b: not staked, chain:v2, sign, edit 1"},
				"halt height": {after(atHaltHeight), fault.OK, -1, "rpc", "rpc is left behind"},
				"recover":     {after(panics, recoverFixed), recovery, -1, "rpc", "the chain has resumed"},
				"scale":       {after(scaleTo(5), action{Kind: history.ScaleNetwork, N: 6}, on(history.EditTemplate, 0)), fault.OK, -1, "rpc", "validator-3 validator-4 validator-5: bonded, chain:v1, sign, edit 1"},
			})
		})
	}
}

func TestFollowersThatDiffer(t *testing.T) {
	s, upgrade, deploy := behindOwnSets, on(history.Upgrade, 0), on(history.Roll, 0)
	image, chain, stake := on(useOtherImage, rpcNode), on(joinOtherChain, rpcNode), on(runStakedKey, rpcNode)
	live := behindSharedSet
	live.Arriving, live.Stakes = true, history.Stakes{}
	checkFollowerCases(t, map[string]followerCase{
		"image, upgrade":     {scenario(s, image, deploy, upgrade), fault.OK, 7, "rpc", "rpc is left behind: its image other:v1"},
		"image, halt height": {scenario(s, image, deploy, atHaltHeight), fault.OK, 13, "rpc", "rpc is left behind: its image other:v1"},
		"image, recover":     {scenario(s, image, deploy, panics, recoverFixed), fault.OK, 7, "rpc", "rpc is left behind: its image other:v1"},
		"image of sentries":  {scenario(behindSharedSet, on(useOtherImage, sentryA), deploy, atHaltHeight), fault.Refused, 2, "", "would be cut off"},
		"image, rolled at the halt": {
			scenario(behindSharedSet, on(useOtherImage, sentryA), deploy, on(history.DeclareUpgrade, 0), upgrade.after(30*time.Second),
				on(useOtherImage, sentryA), action{Kind: history.RollOne, Validator: sentryA, AndNext: true}),
			fault.OK, -1, "", "",
		},
		"tag":                {scenario(s, on(useOtherTag, rpcNode), deploy, upgrade), fault.OK, 8, "", "rpc is upgraded, although it has image"},
		"chain, roll":        {scenario(s, chain, deploy), fault.OK, 6, "", "rpc is left out"},
		"chain, by name":     {scenario(s, chain, on(history.RollOne, rpcNode)), fault.Refused, 0, "", "other-1"},
		"chain, upgrade":     {scenario(behindSharedSet, chain, upgrade), fault.OK, 6, "rpc", "rpc is left behind"},
		"chain, recover":     {scenario(behindSharedSet, chain, panics, recoverFixed), fault.OK, 6, "rpc", "rpc is left behind"},
		"stake, roll":        {scenario(live, stake, deploy), fault.OK, 6, "", "rpc is left out.*consensus set"},
		"stake, resync":      {scenario(live, stake, on(history.ResyncArchive, rpcNode)), fault.Refused, 0, "", "consensus set"},
		"stake, upgrade":     {scenario(live, stake, upgrade), fault.OK, 7, "", "rpc is upgraded, although.*consensus set"},
		"stake, halt height": {scenario(live, stake, atHaltHeight), fault.Refused, 0, "", "consensus set"},
		"stake, recover":     {scenario(live, stake, panics, recoverFixed), fault.OK, 7, "", "rpc is restarted, although.*consensus set"},
	})
}

func TestFollowersAreNeverStaked(t *testing.T) {
	cases := map[string]followerCase{}
	for _, kind := range []history.Kind{history.Remove, history.Replace, history.Reinstate, history.Unjail, history.Rotate, history.Handover} {
		cases[string(kind)] = followerCase{scenario(behindOwnSets, on(kind, sentryA)), fault.Config, 0, "", "exits 2: .*follower"}
	}
	checkFollowerCases(t, cases)
}

func TestFollowersThatAreAddedDuringAnUpgrade(t *testing.T) {
	const named = `(?s)does not manage them: rpc-0, sentry.*validator-3 cannot sign after the height`
	late := []action{on(unlistFollowers, 0), on(history.Upgrade, 0), on(listFollowers, 0), on(history.Upgrade, 0)}
	checkFollowerCases(t, map[string]followerCase{
		"running":     {scenario(behindSharedSet, late...), fault.OK, 7, "", named},
		"exited":      {scenario(behindOwnSets, late...), fault.OK, -1, "", named},
		"reconcile":   {scenario(behindSharedSet, late[:3]...), fault.TimedOut, 7, "", named},
		"another tag": {scenario(behindSharedSet, append([]action{on(useOtherTag, sentryA), on(history.Roll, 0)}, late...)...), fault.OK, 9, "", named},
	})
}

func TestFollowersThatFailDuringAnOperation(t *testing.T) {
	s, exposed := behindOwnSets, behindOwnSets
	exposed.OnDelete = true
	watched := behindOwnSets
	watched.Watcher = true
	checkFollowerCases(t, map[string]followerCase{
		"the last block is missed":  {scenario(s, on(history.Upgrade, 0), isolated(rpcNode, 20).during(1, 12*time.Second)), fault.OK, 7, "", `upgrade-\d+ #\d+: delete pods/rpc-0`},
		"a lost Kubernetes node":    {scenario(s, action{Kind: history.LoseNode, Validator: rpcNode, N: 120}, on(history.Upgrade, 0)), fault.OK, 7, "", "not upgraded yet: rpc"},
		"stopped during an upgrade": {scenario(s, on(stopFollower, rpcNode), on(history.Upgrade, 0), on(startFollower, rpcNode)), fault.OK, 8, "", ""},
		"a frozen validator before an upgrade": {
			scenario(soleBehind, action{Kind: history.DeclareUpgrade, N: 100}, on(history.FreezeNode, 0).after(shortly), on(history.RollOne, 0).after(35*time.Second)), fault.OK, 5, "", "",
		},
		"a roll on a halted chain": {
			scenario(exposed, on(history.CorruptData, rpcNode), on(history.BreakTemplate, 0), on(history.DeletePod, 0).after(time.Second), on(history.DeletePod, 1), on(history.RollTemplate, 0).after(time.Minute)),
			fault.TimedOut, -1, "rpc", "validator-0 validator-1: bonded, chain:v1, sign, edit 2",
		},
		"a withdrawn halt height": {
			scenario(watched, action{Kind: history.DeclareHaltHeight, N: 400}, isolated(rpcNode, 300).after(130*time.Second), on(history.WithdrawUpgrades, 0).after(shortly), on(history.RollOne, rpcNode).after(6*time.Minute)),
			fault.OK, -1, "", "",
		},
	})
}

func TestFollowersOfAKilledRollAreFoundByName(t *testing.T) {
	_, report := followerCase{History: scenario(behindOwnSets, on(history.RollOne, sentryB).killedAt("record the transition of sentry-b"), on(dropFollower, 0))}.play(t)
	require.Contains(t, report, "pod sentry1-0 is created")
	require.NotContains(t, report, "pod rpc-0 is created")
}

func TestFollowersConfirmNoHalt(t *testing.T) {
	s := soleBehind
	s.Watcher, s.Window = true, 600
	r := playWith(t, scenario(s, on(history.FreezeNode, sentryA), on(history.FreezeNode, sentryB), observed.after(90*time.Second)), Options{Unsettled: true})
	require.Contains(t, fmt.Sprint(r.Trace, r.Conditions), "no witness confirms this")
}

func TestAFailedFollowerJustifiesNoOtherRestartBeforeAnUpgrade(t *testing.T) {
	h := scenario(behindOwnSets, on(history.CorruptData, rpcNode), action{Kind: history.DeclareUpgrade, N: 100},
		isolated(0, 600).after(shortly), isolated(1, 600), on(history.RollOne, 2).after(time.Minute))
	require.ErrorContains(t, playWith(t, h, Options{Unsettled: true}).LastErr, "is due at height")
}
