//go:build sim

package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

var (
	firstSeed = flag.Uint64("first", 1, "first seed of the random histories")
	seeds     = flag.Uint64("seeds", 1000, "number of random histories")
	family    = flag.String("family", "", "play only the histories of this family")
	selected  = flag.String("scenarios", "", "play only the scenarios whose name matches this regular expression")
	sample    = flag.Int("sample", 1, "play every Nth of the pairs")
	every     = flag.Int("every", 1, "play every Nth history of each suite")
	shard     = flag.Int("shard", 0, "index of this process")
	shards    = flag.Int("shards", 1, "number of processes that share the histories")
	failures  = flag.Int("failures", 3, "stop a suite after this many violations")
	shrink    = flag.Bool("shrink", true, "shrink the history of a violation")
	replay    = flag.String("replay", "", "seed, pair or scenario whose trace is printed")

	extraWrites = flag.Bool("extra-writes", false, "add a harmless write to each step")
)

func TestMain(m *testing.M) {
	klog.SetLogger(logr.Discard())
	// The default handlers limit their rate by the real time, and would sleep for years in a bubble.
	utilruntime.ErrorHandlers = nil
	if err := errors.Join(cluster.LoadCRDs("../../manifests/crds"), loadStored()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// play runs a history in a bubble of its own. If the history names effects, its faults must hit.
func play(t *testing.T, h history.History, verbose bool) Result {
	t.Helper()
	r := playWith(t, h, Options{Verbose: verbose})
	namesEffects := slices.ContainsFunc(h.Actions, func(a history.Action) bool { return a.AtEffect != "" || a.DuringEffect != "" })
	if namesEffects && r.Violation == nil {
		require.Empty(t, r.Misses)
	}
	return r
}

// judge plays a history, and then checks that the user can make progress.
func judge(t *testing.T, h history.History) Result {
	t.Helper()
	return playWith(t, h, Options{Progress: true, ExtraWrites: *extraWrites})
}

func playWith(t *testing.T, h history.History, o Options) (r Result) {
	t.Helper()
	// The steps print their plans.
	discard, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	stdout := os.Stdout
	os.Stdout = discard
	defer func() {
		os.Stdout = stdout
		require.NoError(t, discard.Close())
	}()
	seedJitter(0)
	synctest.Test(t, func(*testing.T) { err = Prepare(h.Setup) })
	require.NoError(t, err)
	seedJitter(h.Seed)
	synctest.Test(t, func(*testing.T) { r = Run(h, o) })
	return r
}

// suite plays this shard's part of some histories, and reports violations.
type suite struct {
	t               *testing.T
	offered, played int
	violations      int
	statistics      Statistics
	// compares is true if a scenario must also pass checkScenario.
	compares bool
}

func (s *suite) check(name string, h history.History) {
	s.t.Helper()
	s.offered++
	if s.offered%*every != 0 || (s.offered / *every)%*shards != *shard {
		return
	}
	s.played++
	if s.played%100 == 0 {
		fmt.Printf("%s: %d histories so far\n", s.t.Name(), s.played)
	}
	r := judge(s.t, h)
	s.storeResult(name, r)
	if s.compares {
		checkScenario(s.t, name, r)
	}
	r.Statistics.Add(s.statistics)
	s.statistics = r.Statistics
	if s.isExpected(name, r.Violation) || r.Violation == nil {
		return
	}
	v := r.Violation
	if *shrink {
		h = shrunk(s.t, h, v.Invariant)
		v = judge(s.t, h).Violation
	}
	fmt.Printf("SEED=%s violates %s\n%s\n", name, v, h)
	s.violations++
	if s.violations >= *failures {
		s.finish()
	}
}

func (s *suite) finish() {
	s.t.Helper()
	require.Positive(s.t, s.offered, "no history is selected")
	fmt.Printf("%s: %d histories, %d violations\n", s.t.Name(), s.played, s.violations)
	s.storeStatistics()
	if s.violations > 0 {
		s.t.Fatal("print a trace with: SEED=... test/sim/run.sh")
	}
}

func shrunk(t *testing.T, h history.History, i Invariant) history.History {
	t.Helper()
	return Shrink(h, func(h history.History) bool {
		v := judge(t, h).Violation
		return v != nil && v.Invariant == i
	})
}

func TestRandomHistories(t *testing.T) {
	s := suite{t: t}
	for seed := range *seeds {
		s.check(fmt.Sprint(*firstSeed+seed), history.Worlds(*firstSeed+seed))
	}
	s.finish()
}

// TestFamilies plays a fifth as many histories of each family, or all of them for -family.
func TestFamilies(t *testing.T) {
	s, names, n := suite{t: t}, slices.Sorted(maps.Keys(history.Families)), *seeds/5
	if *family != "" {
		require.Contains(t, history.Families, *family)
		names, n = []string{*family}, *seeds
	}
	for _, name := range names {
		for seed := range n {
			s.check(fmt.Sprintf("%s-%d", name, *firstSeed+seed), history.Families[name](*firstSeed+seed))
		}
	}
	s.finish()
}

var shapes = []history.Setup{{}, {Each: true}}

// pair identifies a history of two operations, the first of which is killed after an effect; 0 for not at all.
type pair struct{ shape, first, effect, second int }

const pairName = "pair-%d-%d-%d-%d"

func (p pair) history() history.History {
	first, second := history.Operations()[p.first], history.Operations()[p.second]
	if p.effect > 0 {
		first.Interruption, first.At = history.KillAfter, p.effect
	}
	return history.History{Setup: shapes[p.shape], Actions: []history.Action{first, second}}
}

func TestPairs(t *testing.T) {
	s, n := suite{t: t}, 0
	for shape := range shapes {
		for first, a := range history.Operations() {
			alone := play(t, history.History{Setup: shapes[shape], Actions: []history.Action{a}}, false)
			// A kill after the last effect is the same as none.
			for effect := range alone.Commands[0].Effects {
				for second := range history.Operations() {
					// The offset varies the second operation, whatever the sample's size.
					n++
					if (n+effect)%*sample == 0 {
						s.check(fmt.Sprintf(pairName, shape, first, effect, second), pair{shape, first, effect, second}.history())
					}
				}
			}
		}
	}
	s.finish()
}

// A simulator in which every command is refused would find no violation.
func TestEachCommandAlone(t *testing.T) {
	failing := []history.Kind{history.RollCrashing, history.RollSilent, history.RollUnpullable, history.RollNoRollback, history.RollBadSettings}
	for _, setup := range []history.Setup{{}, {Each: true, Watcher: true}, {OnDelete: true, ExitsAtHalt: true, Unguarded: true}} {
		for _, kind := range history.Commands() {
			h := history.History{Setup: setup, Actions: []history.Action{{Kind: kind, Validator: 2, N: initialValidators + 1}}}
			if kind == history.Reinstate {
				h.Actions = slices.Insert(h.Actions, 0, history.Action{Kind: history.Remove, Validator: 2})
			}
			t.Run(string(kind), func(t *testing.T) {
				r := play(t, h, false)
				report := fmt.Sprintf("%s\n%s", h, strings.Join(r.Trace, "\n"))
				require.Nil(t, r.Violation, report)
				fails := slices.Contains(failing, kind) && !(kind == history.RollBadSettings && setup.Unguarded)
				require.Equal(t, fails, r.Commands[len(r.Commands)-1].Err != nil, report)
			})
		}
	}
}

func TestSameSeedGivesSameTrace(t *testing.T) {
	for seed := range min(*seeds, 40) {
		h := history.Worlds(*firstSeed + seed)
		require.Equal(t, h, history.Worlds(h.Seed))
		first, second := play(t, h, false), play(t, h, false)
		require.Equal(t, first.Trace, second.Trace, "seed %d", h.Seed)
	}
}

// otherSeedMark separates the name of a history from a seed that replaces its own.
const otherSeedMark = "@"

// named returns the history of a seed, a pair, a single fault or a scenario.
func named(t *testing.T, name string) history.History {
	t.Helper()
	if original, number, ok := strings.Cut(name, otherSeedMark); ok {
		seed, err := strconv.ParseUint(number, 10, 64)
		require.NoError(t, err, "a number must follow the "+otherSeedMark)
		h := named(t, original)
		h.Seed = seed
		return h
	}
	var p pair
	if _, err := fmt.Sscanf(name, pairName, &p.shape, &p.first, &p.effect, &p.second); err == nil {
		return p.history()
	}
	if h, ok := scenarios[name]; ok {
		return h
	}
	if c, ok := single.Parse(name); ok {
		return c.History()
	}
	generate := history.Worlds
	if prefix, number, _ := strings.Cut(name, "-"); history.Families[prefix] != nil {
		generate, name = history.Families[prefix], number
	}
	seed, err := strconv.ParseUint(name, 10, 64)
	require.NoError(t, err, "SEED must be a number, FAMILY-NUMBER, or the name of a pair, a single fault or a scenario")
	return generate(seed)
}

// TestReplay prints the trace of the history that -replay names. A history with a violation is shrunk
// first. Without the flag, it checks that Rollcall's log does not change a history.
func TestReplay(t *testing.T) {
	h := named(t, cmp.Or(*replay, "rollback"))
	if *shrink {
		if v := judge(t, h).Violation; v != nil {
			h = shrunk(t, h, v.Invariant)
		}
	}
	r := playWith(t, h, Options{Verbose: true, Progress: true, ExtraWrites: *extraWrites})
	if *replay == "" {
		require.Subset(t, r.Trace, judge(t, h).Trace)
	} else {
		fmt.Printf("%s\n%s\n", strings.Join(r.Trace, "\n"), h)
	}
	if *storeAs != "" {
		store(t, *storeAs, r.Named)
	}
	require.Nil(t, r.Violation)
}
