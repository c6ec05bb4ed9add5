//go:build sim

package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
)

// inClusters has four validators, one in each of the first four clusters. A fifth cluster runs none.
func inClusters(clusters int, watcher bool) history.Setup {
	return history.Setup{Each: true, Resyncs: true, Watcher: watcher, World: history.World{Stakes: fourEqual, Clusters: clusters}}
}

// withLongWindow lets a validator outlast the timeout of a run.
func withLongWindow(s history.Setup) history.Setup {
	s.Window = 600
	return s
}

func clusterFault(kind history.Kind, cluster, seconds int) action {
	return action{Kind: kind, Cluster: cluster, N: seconds}
}

func (a action) inCluster(cluster int) action {
	a.Cluster = cluster
	return a
}

// clusterOutcomes are scenarios with the exit code of their last command, and with texts that the trace has in this order.
var clusterOutcomes = map[string]struct {
	history history.History
	code    fault.Code
	texts   []string
}{
	"unknown-cluster": {
		scenario(inClusters(4, false), clusterFault(history.CutAPI, 2, 0), scaleTo(5)),
		fault.Transient, []string{"cannot read cluster c, where validator-2 may still be signing"},
	},
	"clusters-without-a-majority": {
		scenario(inClusters(4, false), clusterFault(history.CutMajority, 2, 0), on(history.RollOne, 0)),
		fault.Transient, []string{"2 of 4 member clusters did not respond"},
	},
	"clusters-roll-in-a-minority": {
		scenario(inClusters(4, false), clusterFault(history.CutCluster, 1, 45), on(history.RollOne, 1).inCluster(1)),
		fault.Transient, []string{"3 of 4 member clusters did not respond"},
	},
	"clusters-roll-around-a-cut": {
		scenario(inClusters(4, false), action{Kind: history.CutPair, Cluster: 0, Other: 1}, on(history.RollTemplate, 0).inCluster(2)),
		fault.OK, []string{"delete pods/validator-0-node-0 in a", "the fault of cluster a ends"},
	},
	"clusters-lose-the-run": {
		scenario(inClusters(5, true), on(history.RollTemplate, 0).inCluster(4), clusterFault(history.LoseCluster, 4, 0).at("take the lock in a", 5*time.Second), on(history.Reapply, 0).after(5*time.Minute)),
		fault.Unexpected, []string{"delete pods/", "power off cluster e", "delete pods/", "delete pods/", "delete pods/", "the fault of cluster e ends"},
	},
	"clusters-lose-the-run-and-a-validator": {
		scenario(withLongWindow(inClusters(4, false)), on(history.RollTemplate, 0).inCluster(3), clusterFault(history.LoseCluster, 3, 0).at("take the lock in a", 5*time.Second)),
		fault.Unexpected, []string{"power off cluster d", "event Restarted: validator-0", "the fault of cluster d ends"},
	},
	"clusters-upgrade-in-a-cut": {
		scenario(inClusters(4, false), clusterFault(history.CutAPI, 3, 50), on(history.Upgrade, 0).inCluster(1)),
		fault.OK, []string{"in a is created: chain:v2", "the fault of cluster d ends", "in d is created: chain:v2"},
	},
	"clusters-resync-in-a-lost-cluster": {
		scenario(inClusters(4, true), on(history.ResyncArchive, 1), clusterFault(history.CutAPI, 1, 0).at("take the lock in a", 5*time.Second)),
		fault.Transient, []string{"delete pods/validator-1-node-0", "cannot read cluster b", "the fault of cluster b ends"},
	},
	"clusters-upgrade-finished-later": {
		scenario(withLongWindow(inClusters(4, false)), clusterFault(history.CutAPI, 3, 0), on(history.Upgrade, 0).inCluster(1)),
		fault.TimedOut, []string{"is applied at height", "the fault of cluster d ends", "pod validator-3-node-0 in d is created: chain:v2"},
	},
	"clusters-replace-a-lost-validator": {
		scenario(inClusters(4, false), clusterFault(history.LoseCluster, 3, 0), on(history.Replace, 3).after(70*time.Second)),
		fault.OK, []string{"the chain jails validator-3", "stake validator-4", "stake validator-3", "the fault of cluster d ends"},
	},
	"clusters-replace-a-signing-validator": {
		scenario(inClusters(4, false), clusterFault(history.CutAPI, 3, 0), on(history.Replace, 3).inCluster(1)),
		fault.OK, []string{"stake validator-4", "stake validator-3", "the fault of cluster d ends"},
	},
	"clusters-edit-moves-nothing": {
		scenario(inClusters(4, true), action{Kind: history.Reassign, Validator: 1, Other: 2}, on(history.RollOne, 1)),
		fault.Refused, []string{"event KeyReturned", "runs in cluster b, but the spec specifies c"},
	},
	"clusters-scale": {scenario(inClusters(4, false), scaleTo(5).inCluster(2), on(history.Remove, 1).inCluster(3)), fault.OK, nil},
	// Prepare adopts the network without the pod template of Resyncs, which would count as an unproven change.
	"clusters-unjail": {
		scenario(history.Setup{Each: true, World: history.World{Stakes: fourEqual, Clusters: 4}},
			clusterFault(history.LoseCluster, 2, 70), on(history.Unjail, 2).inCluster(1).after(80*time.Second)),
		fault.OK, []string{"the chain jails validator-2"},
	},
	"clusters-resync":  {scenario(inClusters(4, false), on(history.CorruptData, 2), on(history.ResyncArchive, 2).inCluster(3)), fault.OK, nil},
	"clusters-recover": {scenario(inClusters(4, false), on(history.PanicSoon, 0), on(history.RecoverImage, 0).inCluster(1).after(40*time.Second)), fault.OK, nil},
	"clusters-move":    {scenario(inClusters(5, false), action{Kind: history.Move, Validator: 1, Other: 4, Cluster: 2}), fault.OK, []string{"now signs in cluster e"}},
}

func init() {
	for name, outcome := range clusterOutcomes {
		addScenarios(map[string]history.History{name: outcome.history})
	}
}

// A refusal violates no invariant, so this test requires each outcome.
func TestClusterOutcomes(t *testing.T) {
	for name, want := range clusterOutcomes {
		t.Run(name, func(t *testing.T) {
			r := play(t, want.history, false)
			rest, replay := strings.Join(r.Trace, "\n"), "print the trace with: SEED="+name+" test/sim/run.sh"
			require.Nil(t, r.Violation, replay)
			err := r.Commands[len(r.Commands)-1].Err
			require.Equal(t, want.code, fault.CodeOf(err), "%v; %s", err, replay)
			for _, text := range want.texts {
				var found bool
				_, rest, found = strings.Cut(rest, text)
				require.True(t, found, "%q is missing; %s", text, replay)
			}
			// A copied key keeps Ready false until the user removes it, as advised.
			if slices.Contains(want.texts, "event KeyReturned") {
				require.False(t, r.Ready, replay)
				r = judge(t, want.history)
			}
			require.True(t, r.Ready, replay)
		})
	}
}

// Requests to several clusters are concurrent, and their order must not reach the trace.
func TestSameSeedGivesSameTraceInClusters(t *testing.T) {
	for seed := range min(*seeds/3, 40) {
		h := history.Clusters(*firstSeed + seed)
		first, second := play(t, h, false), play(t, h, false)
		require.Equal(t, first.Trace, second.Trace, "seed %d", h.Seed)
	}
}

// The test above meets another order only if the host preempts a goroutine.
func TestConcurrentReadsOfOtherClustersAreServedByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(scenario(inClusters(4, false)), false)
		w.install()
		defer w.shutDown()
		var served []string
		j := &job{}
		j.work = func(ctx context.Context, _ *step.Session) error {
			errs := make(chan error)
			for _, name := range []string{"d", "b", "c"} {
				go func() {
					errs <- link{j.process, w.memberNamed(name)}.Read(ctx, func() error {
						served = append(served, name)
						return nil
					})
				}()
			}
			return errors.Join(<-errs, <-errs, <-errs)
		}
		w.do(func() { w.start("reader", j) })
		w.await("the reads do not end", func() bool { return j.ended })
		require.NoError(t, j.err)
		require.Equal(t, []string{"b", "c", "d"}, served)
	})
}
