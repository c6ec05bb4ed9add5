//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

// searchSeed reads the variable SEED. By default, each run of a search has a new seed.
func searchSeed(t *testing.T) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), fmt.Sprint(time.Now().Unix())), 10, 64)
	require.NoError(t, err, "SEED")
	return seed
}

const (
	// soakCandidates is the number of validators that have keys and funds.
	soakCandidates = 9
	// soakJailAfter leaves time for a handover, which is silent for 20 blocks and starts two pods.
	soakJailAfter = 270
)

// randomHistories plays the simulator's random histories, each on a new devnet, and checks the invariants
// of docs/concepts/safety.md with the test's own chain reader. A seed determines the history, not the timing.
//
// On a cluster with workers, nodes are really powered off, cut off and frozen, and each history gets
// one more such fault. With one node, a lost node and an isolated validator are both a frozen pod.
// A lost reply is a kill of the API server. The setups immutable, unguarded, exits-at-halt, sidecar
// and by-ordinal exist only in the simulator.
func randomHistories(t *testing.T, _ struct{}) {
	firstSeed := searchSeed(t)
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("SOAK"), "20m")) // no history starts after it
	require.NoError(t, err, "SOAK")
	name := path.Base(t.Name())
	end, nodes := time.Now().Add(duration), max(1, len(workers(t)))
	for seed := firstSeed; seed == firstSeed || time.Now().Before(end); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			h := history.Generate(seed)
			if nodes > 1 {
				h = withNodeFault(h)
			}
			t.Logf("history:\n%s", h)
			s := newSoak(t, h, nodes > 1)
			defer func() {
				if t.Failed() {
					t.Logf("to repeat this history: make test-%s SEED=%d SOAK=0s", name, seed)
				}
				s.close(t)
			}()
			s.start(t)
			s.play(t, h.Actions)
			s.settle(t)
		})
	}
}

// soak is the state of one history.
type soak struct {
	*network
	setup history.Setup
	// hasWorkers is true if the cluster has nodes that can fail.
	hasWorkers bool
	user
	blame
	history.Requests
	observer *observer
	commands []*command
	// stakes are the validators of x/staking at the last poll, by name.
	stakes       map[string]stake
	stakesHeight int64
	polledAt     time.Time
	// tasks and daemons run at every poll until they return true. The history waits for its tasks only.
	tasks, daemons []func() (done bool)
}

func newSoak(t *testing.T, h history.History, hasWorkers bool) *soak {
	t.Helper()
	s := &soak{setup: h.Setup, hasWorkers: hasWorkers, Requests: history.NewRequests(), blame: blame{downSince: map[int]int64{}}}
	s.network = newNetwork(t, options{
		name: "soak", validators: history.InitialValidators, candidates: soakCandidates, jailAfter: soakJailAfter,
		each: h.Setup.Each, onDelete: h.Setup.OnDelete, serverSide: true,
		rotatesKeys: slices.ContainsFunc(h.Actions, func(a history.Action) bool { return a.Kind == history.Rotate }),
	}, t.TempDir())
	if hasWorkers {
		s.loadUpgradeImage(t, h.Actions)
	}
	// Votes need an operator that keeps its stake.
	for ordinal := history.InitialValidators - 2; ordinal >= 0; ordinal-- {
		if !slices.ContainsFunc(h.Actions, func(a history.Action) bool { return a.Validator == ordinal }) {
			s.voter = ordinal
		}
	}
	return s
}

func (s *soak) start(t *testing.T) {
	t.Helper()
	s.network.start(t)
	s.patchResource(t, fmt.Sprintf(`{"spec": {"drift": {"roll": %t}, "safety": {"unjail": %t}}}`, s.setup.DriftRoll, s.setup.Unjail))
	if s.setup.Watcher {
		s.installReconcile(t, "watcher")
		s.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout="+limit.String())
	}
	s.observer = startObserver(t, s.network)
	s.until(t, "the validators of x/staking", func() bool { return s.checkStakes(t) })
	s.onPoll = func() { s.poll(t) }
}

// poll checks the invariants and does what is due. It runs during every wait.
func (s *soak) poll(t *testing.T) {
	t.Helper()
	run := func(task func() bool) bool { return task() }
	s.tasks, s.daemons = slices.DeleteFunc(s.tasks, run), slices.DeleteFunc(s.daemons, run)
	s.excuse(t)
	if time.Since(s.polledAt) > auditInterval && s.checkStakes(t) {
		s.checkStops(t)
	}
}

func (s *soak) play(t *testing.T, actions []history.Action) {
	t.Helper()
	for _, a := range actions {
		if len(s.commands) > 0 {
			last := s.commands[len(s.commands)-1]
			s.until(t, "the previous command", func() bool { return last.ended || a.During > 0 && s.effectsOf(last) >= a.During })
		}
		due := time.Now().Add(a.Delay)
		s.until(t, "the delay of the history", func() bool { return !time.Now().Before(due) })
		t.Logf("height %d: %s", s.audit.height, a)
		s.disturbedAt = time.Now()
		if s.hasWorkers && soakNodeFaults[a.Kind] != "" {
			s.failNodeOf(t, a)
			continue
		}
		if a.Kind.IsFault() {
			s.inject(t, a)
			continue
		}
		s.edit(t, a)
		if a.Kind.IsCommand() {
			s.startCommand(t, a)
		}
	}
}
