//go:build sim

package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

const (
	muteDestination    history.Kind = "let no node of NAME vote in cluster OTHER"
	isolateDestination history.Kind = "isolate the node of NAME in cluster OTHER"
	withholdKey        history.Kind = "supply no key of NAME to cluster OTHER for N s"
	restoreSourceKey   history.Kind = "let a tool restore the private key of NAME in cluster OTHER"
	repeatMove         history.Kind = "handover NAME --to OTHER, with the node that is there"
	signElsewhere      history.Kind = "let a forgotten copy of NAME sign for N s"
)

func init() {
	there := func(w *world, a history.Action, v *validator) *validator { return w.nodeIn(w.clusters[a.Other], v.pod) }
	seconds := func(a history.Action) time.Duration { return time.Duration(a.N) * time.Second }
	topicActions[muteDestination] = func(w *world, a history.Action, v *validator) { there(w, a, v).mute = true }
	topicActions[isolateDestination] = func(w *world, a history.Action, v *validator) {
		c := there(w, a, v)
		c.isolatedUntil, c.container.node.Isolated = time.Now().Add(24*time.Hour), true
	}
	topicActions[repeatMove] = func(w *world, a history.Action, v *validator) {
		a.Kind = history.Move
		w.command(a, v)
	}
	topicActions[withholdKey] = func(w *world, a history.Action, v *validator) { there(w, a, v).keyDueAt = time.Now().Add(seconds(a)) }
	topicActions[restoreSourceKey] = func(w *world, a history.Action, v *validator) {
		w.putPrivateKey(there(w, a, v), w.chain.Validator(v.operator).Key)
		v.recordWhile(secondCopy, func(v *validator) bool { return !w.available(v, w.chain.Validator(v.operator).Key) })
	}
	topicActions[signElsewhere] = func(w *world, a history.Action, v *validator) {
		height := w.chain.Height()
		node := &chainmodel.Node{Key: w.chain.Validator(v.operator).Key, Version: w.currentVersion(), Disk: &chainmodel.Disk{Stored: height, Executed: height}}
		w.chain.Start(node)
		w.clock.After(seconds(a), func() { w.chain.Stop(node) })
	}
}

// The validator moves from cluster b to cluster c, and the runs start in cluster a.
const mover, moveSource, moveDestination = 1, 1, 2

var (
	// Without rollcall-node, only Rollcall prevents a double signature.
	moving    = history.Setup{Each: true, Unguarded: true, World: history.World{Clusters: 3, Window: 400}}
	moveThere = action{Kind: history.Move, Validator: mover, Other: moveDestination}
	moveBack  = action{Kind: history.Move, Validator: mover, Other: moveSource}
	useSigner = on(history.Handover, mover)
)

func atDestination(kind history.Kind, n int) action {
	return action{Kind: kind, Validator: mover, Other: moveDestination, N: n}
}

func cutAPI(member, seconds int) action {
	return action{Kind: history.CutAPI, Cluster: member, N: seconds}
}

var _ = addScenarios(map[string]history.History{
	"move-destination":     scenario(moving, moveThere, atDestination(isolateDestination, 0).at("take the lock in a", 0)),
	"move-rollback":        scenario(moving, useSigner, atDestination(muteDestination, 0), moveThere),
	"move-to-lost-cluster": scenario(moving, moveThere, cutAPI(moveDestination, 0).at("take the lock in a", 4*time.Second), moveBack),
	"move-silence":         scenario(moving, atDestination(withholdKey, 50), moveThere, atDestination(signElsewhere, 30).at("take the lock in a", 35*time.Second)),
	"key-copies":           scenario(moving, atDestination(withholdKey, 50), moveThere, action{Kind: restoreSourceKey, Validator: mover, Other: moveSource}.at("take the lock in a", 35*time.Second)),
	"move-in-an-upgrade":   scenario(moving, moveThere, on(history.DeclareUpgrade, 0).at("take the lock in a", 2*time.Second)),
})

// playMove returns the result and the trace of a history that must end with a healthy network.
func playMove(t *testing.T, h history.History) (Result, string) {
	t.Helper()
	r := judge(t, h)
	trace := h.String() + "\n" + strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	require.True(t, r.Ready, trace)
	return r, trace
}

func TestMoveOutcomes(t *testing.T) {
	guarded, three := moving, moving
	guarded.Unguarded, three.Stakes = false, history.Stakes{100, 100, 100}
	const ok, there, back = fault.OK, "now signs in cluster c", "now signs in cluster b"
	for name, c := range map[string]struct {
		history.History
		codes []fault.Code
		want  string
	}{
		"a private key":         {scenario(guarded, moveThere, on(history.RollOne, mover)), []fault.Code{ok, ok}, there + "; uninstall"},
		"a remote signer":       {scenario(guarded, useSigner, moveThere, on(history.RollOne, mover)), []fault.Code{ok, ok, ok}, there + "; uninstall"},
		"a late key":            {scenario(guarded, atDestination(withholdKey, 160), moveThere, moveThere), []fault.Code{fault.TimedOut, ok}, there},
		"back without the key":  {scenario(guarded, atDestination(withholdKey, 999), moveThere, moveBack), []fault.Code{fault.TimedOut, ok}, back},
		"back with the key":     {scenario(guarded, atDestination(muteDestination, 0), moveThere, moveBack), []fault.Code{fault.TimedOut, ok}, back},
		"a rollback":            {scenarios["move-rollback"], []fault.Code{ok, fault.TimedOut}, back},
		"no quorum":             {scenario(three, moveThere), []fault.Code{fault.Refused}, "would halt"},
		"an unreachable source": {scenario(moving, cutAPI(moveSource, 0), moveThere), []fault.Code{fault.Transient}, "cannot read cluster b"},
		"a lost destination":    {scenarios["move-to-lost-cluster"], []fault.Code{fault.TimedOut, ok}, back},
		"a source that is lost after the release": {
			scenario(moving, atDestination(withholdKey, 50), moveThere, cutAPI(moveSource, 0).during(1, 35*time.Second)), []fault.Code{ok}, there,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, trace := playMove(t, c.History)
			for i, code := range c.codes {
				require.Equal(t, code, fault.CodeOf(r.Commands[i].Err), trace)
			}
			require.Contains(t, trace, c.want)
		})
	}
}

func TestAMoveNamesTheUpgradeThatItsNewNodeHasMissed(t *testing.T) {
	r := play(t, scenario(moving, useSigner, moveThere.interrupted(history.KillBefore, 1), on(history.Upgrade, 0), atDestination(repeatMove, 0)), false)
	require.Nil(t, r.Violation)
	require.Contains(t, strings.Join(r.Trace, "\n"), `has the binary from before upgrade "v2"`)
}

// With a remote signer, the validator misses only the blocks of its earlier handover to that signer.
func TestDisturbedMoves(t *testing.T) {
	signer, _ := playMove(t, scenario(moving, useSigner))
	for key, before := range map[string][]action{"private key": nil, "remote signer": {useSigner}} {
		whole, _ := playMove(t, scenario(moving, append(before, moveThere)...))
		for name, disturb := range map[string]func(effect int) []action{
			"killed":         func(effect int) []action { return []action{moveThere.killedAfter(effect)} },
			"retried":        func(effect int) []action { return []action{moveThere.interrupted(history.Retried, effect)} },
			"source cut off": func(effect int) []action { return []action{moveThere, cutAPI(moveSource, 40).during(effect, 0)} },
		} {
			t.Run(key+", "+name, func(t *testing.T) {
				stride := moving.Clusters + 1 // most effects are the same write to another member
				if name == "killed" {
					stride = 1
				}
				for effect := 1; effect <= whole.Commands[len(before)].Effects; effect += stride {
					r, trace := playMove(t, scenario(moving, slices.Concat(before, disturb(effect))...))
					require.NotContains(t, trace, "the chain jails")
					if before != nil {
						require.Equal(t, signer.Missed, r.Missed, trace)
					}
				}
			})
		}
	}
}
