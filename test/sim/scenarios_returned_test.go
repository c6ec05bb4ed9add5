//go:build sim

package sim

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	returnKey      history.Kind = "put the first private key back into the Secret of NAME"
	restoreReplica history.Kind = "scale the StatefulSet of NAME to one replica"
	prepareReturn  history.Kind = "give NAME a temporary key and an empty volume"
)

func init() {
	maps.Copy(topicActions, map[history.Kind]func(*world, history.Action, *validator){
		returnKey: func(w *world, _ history.Action, v *validator) {
			w.edited()
			w.replaceSecret(v, privateEntry, consensusKeys()[v.index].private)
		},
		restoreReplica: func(w *world, _ history.Action, v *validator) {
			w.patch(cluster.StatefulSets, w.setName(v.index), cluster.Options{Manager: gitOps}, `{"spec":{"replicas":1}}`)
		},
		prepareReturn: func(w *world, _ history.Action, v *validator) {
			v.handover = false // the user has started the new signer already
			w.prepareMoveBack(v)
		},
	})
}

// installedByUser has StatefulSets without rollcall-node that Rollcall does not create.
var installedByUser = history.Setup{Each: true, Unguarded: true, World: history.World{Clusters: 5}}

func TestTheSourceOfAReleasedKeyCannotLoadIt(t *testing.T) {
	r := play(t, scenario(installedByUser, on(history.HandoverOut, 4),
		on(returnKey, 4).after(time.Minute), on(restoreReplica, 4), on(history.DeletePod, 4).after(time.Minute), on(history.Reapply, 0).after(time.Minute)), false)
	trace := strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	require.Contains(t, trace, "event KeyReturned")
}

func TestOperationsBesideAFencedSource(t *testing.T) {
	out := on(history.HandoverOut, 4)
	for state, before := range map[string][]action{"stopped": {out}, "gated": {out, on(restoreReplica, 4).after(time.Minute)}} {
		for name, actions := range map[string][]action{
			"repeat":    {out},
			"roll":      {on(history.Roll, 0), on(history.RollTemplate, 0)},
			"upgrade":   {on(history.Upgrade, 0)},
			"recover":   {on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(time.Minute)},
			"members":   {scaleTo(6), on(history.Remove, 4)},
			"move back": {on(prepareReturn, 4), on(history.HandoverIn, 4), on(history.TakeKey, 4)},
		} {
			t.Run(state+"/"+name, func(t *testing.T) {
				actions[0] = actions[0].after(time.Minute)
				succeeds(t, scenario(installedByUser, slices.Concat(before, actions)...))
			})
		}
	}
}

func TestTheWatcherStopsASourceWhileARunHoldsTheLock(t *testing.T) {
	setup := history.Setup{Each: true, Watcher: true, World: history.World{StartSeconds: 20}}
	r := play(t, scenario(setup, on(history.HandoverOut, 4), on(history.Roll, 0).after(time.Minute), on(returnKey, 4).during(1, time.Second)), false)
	trace := strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	require.Regexp(t, "(?s)event SourceStopped.*event KeyReturned.*roll-[0-9]+ exits", trace)
	require.False(t, r.Ready)
}
