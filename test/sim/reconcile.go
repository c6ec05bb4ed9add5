package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/reconcile"
	"github.com/rollcall-dev/rollcall/steps/run"
	"github.com/rollcall-dev/rollcall/steps/watch"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// leaseDuration is the time after which another watcher leads.
const leaseDuration = 15 * time.Second

// startWatchers installs the watcher in the first cluster and in the last one.
func (w *world) startWatchers() {
	if w.startWatcher(w.clusters[0]); w.Clusters > 1 {
		w.clock.After(333*time.Millisecond, func() { w.startWatcher(w.clusters[w.Clusters-1]) })
	}
}

// replaceWatcher lets another replica lead, once it can take the Lease.
func (w *world) replaceWatcher(m *member) {
	w.clock.After(leaseDuration, func() {
		if w.reaches(m, m) {
			w.startWatcher(m)
		} else {
			w.replaceWatcher(m)
		}
	})
}

func (j *job) isWatcher() bool { return j == j.cluster.watcher }

// watching reports whether a watcher runs.
func (w *world) watching() bool {
	return slices.ContainsFunc(w.clusters, func(m *member) bool { return m.watcher != nil && !m.watcher.ended })
}

func (w *world) startWatcher(m *member) {
	j := &job{cluster: m}
	j.work = func(ctx context.Context, s *step.Session) error {
		var c watch.Config
		if err := j.load(&c); err != nil {
			return err
		}
		c.Common = s.Common
		return watch.Lead(ctx, s, c)
	}
	j.finished = func() { w.replaceWatcher(m) }
	m.watcher = w.start("watcher", j)
}

// reconcile runs the step of the CronJob to its end, in each cluster in turn.
func (w *world) reconcile() *job {
	j := &job{work: runStep(reconcile.Step)}
	w.do(func() {
		j.ended = !w.useContext(w.cluster.index + 1)
		if !j.ended {
			w.start("reconcile", j)
		}
	})
	w.await("reconcile does not end", func() bool { return j.ended })
	return j
}

func runStep(s step.Step) func(context.Context, *step.Session) error {
	return func(ctx context.Context, session *step.Session) error {
		_, err := s.In(ctx, session)
		return err
	}
}

// adoptions are the objects that the first reconcile leaves, by the options of the network's manifest.
var adoptions = map[history.Setup][]adoption{}

// maxAdoptions bounds the memory of a long run, in which most networks occur once.
const maxAdoptions = 500

type adoption struct{ network, lock, workingFlags cluster.Object }

func manifestOptions(s history.Setup) history.Setup {
	return history.Setup{Each: s.Each, DriftRoll: s.DriftRoll, DriftReport: s.DriftReport, Unjail: s.Unjail, ByOrdinal: s.ByOrdinal, Sole: s.Sole, Witnesses: s.Witnesses,
		Keyless: s.Keyless, Offline: s.Offline, Protected: s.Protected, Large: s.Large, Survive: s.Survive, Arriving: s.Arriving, Restores: s.Restores, NoBudget: s.NoBudget,
		Deployments: s.Deployments, Listed: s.Listed, Production: s.Production, MountedFlags: s.MountedFlags,
		World: history.World{Stakes: s.Stakes, RestartSeconds: s.RestartSeconds, BlockSeconds: s.BlockSeconds, Zones: s.Zones, Sentries: s.Sentries, Clusters: s.Clusters,
			Followers: s.Followers, SignedBlocks: s.SignedBlocks, LockSeconds: s.LockSeconds, Crowd: s.Crowd}}
}

// Prepare lets reconcile adopt a network with the setup, once for all histories that start from
// it. It must be called before Run, in a bubble of its own.
func Prepare(s history.Setup) error {
	s = manifestOptions(s)
	if _, ok := adoptions[s]; ok {
		return nil
	}
	if len(adoptions) == maxAdoptions {
		clear(adoptions)
	}
	w := newWorld(history.History{Setup: s}, false)
	w.install()
	defer w.shutDown()
	w.reconcile()       // the second one clears the report of external validators
	if !s.DriftReport { // the stored histories name the effects of a network that has had a run
		first := &job{work: runStep(run.Step)}
		first.common.Operation, first.common.Wanted = operation.ScaleUp, step.ValidatorCount(w.managed())
		w.do(func() { w.start("first-run", first) })
		w.await("the first run does not end", func() bool { return first.ended })
	}
	if j := w.reconcile(); w.Violation != nil || j.err != nil || !w.condition(v1alpha1.ConditionReady) {
		return fmt.Errorf("adopt the network: %v\n%s", w.Violation, strings.Join(w.Trace, "\n"))
	}
	for _, m := range w.clusters {
		adoptions[s] = append(adoptions[s], adoption{m.Get(cluster.Networks, networkName), m.Get(cluster.Locks, networkName), m.Get(cluster.ConfigMaps, configmaps.WorkingName(flagsName))})
	}
	return nil
}

// adopt stores the objects that Prepare has left.
func (w *world) adopt() {
	for i, a := range adoptions[manifestOptions(w.Setup)] {
		w.clusters[i].Restore(cluster.Networks, a.network)
		if a.lock != nil { // under the policy report, no run has created it
			w.clusters[i].Restore(cluster.Locks, a.lock)
		}
		if a.workingFlags != nil {
			w.clusters[i].Restore(cluster.ConfigMaps, a.workingFlags)
		}
	}
}
