//go:build sim

package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// These tests check that the verdict reports mistakes that no history shows, because Rollcall does not make them.

// inWorld runs a test on a healthy network that Rollcall has adopted.
func inWorld(t *testing.T, s history.Setup, test func(*testing.T, *world)) {
	t.Helper()
	require.Nil(t, playWith(t, history.History{Setup: s}, Options{Unsettled: true}).Violation) // this calls Prepare
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(history.History{Setup: s}, false)
		w.install()
		defer w.shutDown()
		w.adopt()
		test(t, w)
	})
}

func TestTheStopOfTheLastRelayIsAViolationOnceRollcallCanKnow(t *testing.T) {
	for name, c := range map[string]struct {
		secondHub int
		delay     time.Duration
		halts     bool
	}{
		"the other relay has just failed":       {2, 14 * time.Millisecond, false},
		"a query would have shown its failure":  {2, visibleInAPI, true},
		"the node that has failed was no relay": {1, 14 * time.Millisecond, true},
	} {
		inWorld(t, history.Setup{}, func(t *testing.T, w *world) {
			isHub := func(n *chainmodel.Node) bool {
				return w.owner(n.Host).index == 1 || w.owner(n.Host).index == c.secondHub
			}
			w.chain.Linked = func(a, b *chainmodel.Node) bool { return isHub(a) || isHub(b) }
			w.perform(history.Action{Kind: history.CrashNode, Validator: 2})
			w.sleep(c.delay)
			assert.Equal(t, c.halts, w.stopHalts(w.validators[1]), name)
		})
	}
}

func TestAnyProcessThatCanActAttendsAnOutage(t *testing.T) {
	inWorld(t, history.Setup{}, func(t *testing.T, w *world) {
		lost := &job{name: "lost", process: &process{lostUntil: time.Now().Add(time.Minute)}}
		running := &job{name: "running", process: &process{}}
		w.abandoned, w.jobs = true, []*job{lost}
		assert.False(t, w.attended(), "the only process is cut off")
		w.jobs = []*job{lost, running}
		assert.True(t, w.attended(), "another process runs")
		w.jobs, lost.process.lostUntil = []*job{lost}, time.Now()
		assert.True(t, w.attended(), "the process is connected again")
		w.jobs = nil
	})
}

// acceptsEdit reports whether a restart may bring a new template with the same binary, although no roll was requested.
func (w *world) acceptsEdit(requested ...int) bool {
	pod := func(edits int) *corev1.Pod {
		p := &corev1.Pod{Spec: corev1.PodSpec{Containers: w.containers(sharedSet, template{image: imageOf(2), edits: edits})}}
		p.Name = w.validators[0].pod
		return p
	}
	w.template.edits, w.requested = 1, requested
	w.validators[0].restart = &restart{&job{}, pod(0), time.Now()}
	w.checkCreated(pod(1))
	accepted := w.Violation == nil
	w.Violation = nil
	return accepted
}

func TestOnlyAnUpgradeAtItsHeightDeploysARequestedTemplate(t *testing.T) {
	inWorld(t, history.Setup{}, func(t *testing.T, w *world) {
		w.perform(history.Action{Kind: history.Upgrade})
		w.await("the upgrade does not start", func() bool { return w.lastOperationIs(operation.Upgrade) })
		assert.False(t, w.acceptsEdit(1), "the chain still runs")
		w.await("the chain does not halt", w.haltIsPlanned)
		assert.False(t, w.acceptsEdit(), "the edit was not meant for the upgrade")
		assert.True(t, w.acceptsEdit(1))
	})
	inWorld(t, history.Setup{}, func(t *testing.T, w *world) {
		w.perform(history.Action{Kind: history.DeclareUpgrade})
		w.await("the chain does not halt", w.haltIsPlanned)
		assert.False(t, w.acceptsEdit(1), "no upgrade runs")
	})
}
