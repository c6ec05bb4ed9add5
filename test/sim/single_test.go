//go:build sim

package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

var (
	journalDir = flag.String("journals", "", "play all single faults, and keep their results in this directory")
	onlyParts  = flag.String("parts", "", "with -journals: only the parts whose LAYOUT/OPERATION matches this regular expression")
	onlyFailed = flag.Bool("failed", false, "with -journals: play only the failed cases again")
	onlyReport = flag.Bool("report", false, "with -journals: play nothing, and judge the results")
)

// TestSingleFaults plays the sample of CI, or with -journals this shard's parts of the tier.
func TestSingleFaults(t *testing.T) {
	raw, err := os.ReadFile("testdata/single-failures.yaml")
	require.NoError(t, err)
	expected, err := single.ParseExpected(raw)
	require.NoError(t, err)
	switch {
	case *journalDir == "":
		for _, c := range single.Sample() {
			v := judge(t, c.History()).Violation
			if v != nil && !slices.ContainsFunc(expected, func(e single.Expected) bool { return e.Matches(c.String(), v.String()) }) {
				t.Errorf("SEED=%s violates %s", c, v)
			}
		}
	case *onlyReport:
		text, passes := single.Report(openJournals(t), expected)
		if fmt.Print(text); !passes {
			t.Fatal("print a trace with: make test-sim SEED=...")
		}
	default:
		for i, j := range openJournals(t) {
			if i%*shards == *shard {
				playPart(t, j)
			}
		}
	}
}

func openJournals(t *testing.T) (all []*single.Journal) {
	t.Helper()
	pattern, err := regexp.Compile(*onlyParts)
	require.NoError(t, err)
	for _, p := range single.Parts() {
		if pattern.MatchString(p.String()) {
			j, err := single.Open(*journalDir, p)
			require.NoError(t, err)
			all = append(all, j)
		}
	}
	require.NotEmpty(t, all, "no part is selected")
	return all
}

func playPart(t *testing.T, j *single.Journal) {
	t.Helper()
	names, played := slices.Sorted(maps.Keys(j.Results)), 0
	if !*onlyFailed {
		if j.Plan == nil {
			enumerate(t, j)
		}
		if j.Plan != nil {
			names = j.Plan.Cases
		}
	}
	for _, name := range names {
		c, ok := single.Parse(name)
		require.True(t, ok, "%s is no case", name)
		if r, done := j.Results[name]; c.Among(*every) && (!done || *onlyFailed && r.Violation != "") {
			playCase(t, j, c)
			played++
		}
	}
	if played > 0 {
		fmt.Printf("%s: %d cases\n", j.Part, played)
	}
}

// baseEffects are the effects of the parts that this process has played without a fault.
var baseEffects = map[single.Part][]single.Effect{}

// enumerate stores the plan of a part, unless its operation violates an invariant without a fault.
func enumerate(t *testing.T, j *single.Journal) {
	t.Helper()
	c := j.Part.Alone()
	if j.Results[c.String()].Violation != "" {
		return
	}
	alone := playCase(t, j, c)
	if j.Results[c.String()].Violation != "" {
		return
	}
	baseEffects[j.Part] = alone.LastEffects
	base, varies := j.Part.Base()
	if varies && baseEffects[base] == nil {
		baseEffects[base] = playWith(t, base.Alone().History(), Options{Unsettled: true}).LastEffects
	}
	var plan single.Plan
	if alone.LastErr != nil && !c.History().Actions[0].Kind.MustFail() {
		plan.Failure = step.ErrorLine(alone.LastErr)
	}
	for _, c := range j.Part.Cases(alone.LastEffects, baseEffects[base]) {
		plan.Cases = append(plan.Cases, c.String())
	}
	require.NoError(t, j.SetPlan(plan))
}

func playCase(t *testing.T, j *single.Journal, c single.Case) (r Result) {
	t.Helper()
	require.NoError(t, j.Play(c, func() single.Result {
		before := cpuTime(t)
		r = judge(t, c.History())
		result := single.Result{Exemptions: r.Outcome.Exemptions, CPU: cpuTime(t) - before}
		if r.Violation != nil {
			result.Violation = r.Violation.String()
		}
		return result
	}))
	return r
}

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// The merging of cases rests on these kinds.
func TestEveryEffectHasAKind(t *testing.T) {
	r := playWith(t, named(t, "shared/rotate/none/0/0"), Options{Unsettled: true})
	require.Len(t, r.LastEffects, r.Commands[0].Effects)
	var kinds []single.Kind
	for _, e := range r.LastEffects {
		kinds = append(kinds, e.Kind)
	}
	require.Subset(t, kinds, []single.Kind{single.Progress, single.Status, single.Lock, single.Restart, single.Transaction})
}
