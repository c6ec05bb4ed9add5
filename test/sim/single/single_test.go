package single

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// effectsOf reads the initial of a kind for each effect. A space is a wait with a block, and a digit a further copy.
func effectsOf(text string) (all []Effect) {
	var e Effect
	for _, letter := range text {
		switch kind := Kind(strings.IndexRune("PSLWRT", letter)); {
		case letter == ' ':
			e.At, e.Height = e.At.Add(time.Second), e.Height+1
			continue
		case kind < 0:
			e.Cluster++
		default:
			e.Kind, e.Cluster = kind, 0
		}
		all = append(all, e)
		if e.Kind == Restart {
			e.Node++
		}
	}
	return all
}

func TestWhichCasesAreMerged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		layout, effects, inBase, fault string
		want                           []int
	}{
		"a kill follows each write but a further step name": {"shared", "LPPSWR L", "", "kill", []int{1, 2, 4, 5, 6, 7}},
		"a kill before an effect needs a wait":              {"shared", "LSR SL", "", "kill-before", []int{4}},
		"a crash hits the start and each wait":              {"shared", "LS SWR SL", "", "crash", []int{1, 2, 5, 7}},
		"a deletion also follows each write of a workload":  {"shared", "LS SWR SL", "", "delete-pod", []int{1, 2, 4, 5, 7}},
		"a roll has its first and its last validator":       {"shared", "LR SR SR SR L", "", "kill", []int{1, 2, 3, 8, 9}}, //nolint:dupword // a list of effects
		"restarts without a block add up":                   {"shared", "LRRRR L", "", "kill", []int{1, 2, 3, 4, 5, 6}},
		"a record is in one cluster or in all":              {"clusters", "L123S123", "", "kill", []int{1, 4, 5, 8}},
		"a layout leaves the same writes to its base":       {"on-delete", "LSWR L", "LSWR L", "kill", []int{4, 5}},
		"a layout leaves the same fault to its base":        {"on-delete", "LSWR L", "LSWR L", "crash", nil},
		"other effects need every fault":                    {"on-delete", "LSR L", "LSWR L", "crash", []int{1, 3, 4}},
	} {
		alone, ok := Parse(c.layout + "/roll/none/0/0")
		require.True(t, ok)
		var got []int
		for _, played := range alone.Part.Cases(effectsOf(c.effects), effectsOf(c.inBase)) {
			parsed, ok := Parse(played.String())
			require.True(t, ok, played)
			require.Equal(t, played, parsed)
			if played.fault == c.fault {
				got = append(got, played.effect)
			}
		}
		assert.Equal(t, c.want, slices.Compact(got), name)
	}
}

func TestAWrongNameIsNoCase(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"4711", "shared/roll", "shared/roll/fire/0/1", "shared/roll/cut-api/0/1", "shared/roll/crash/9/1", "shared/roll/crash/0/0", "shared/roll/crash/0/1/2"} {
		_, ok := Parse(name)
		assert.False(t, ok, name)
	}
}

func TestAJournalSurvivesACutLineAndAPanic(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), Sample()[0]
	open := func() *Journal {
		j, err := Open(dir, c.Part)
		require.NoError(t, err)
		return j
	}
	require.NoError(t, os.WriteFile(open().path, []byte(`{"case":"sha`), 0o600))
	play := func() { require.NoError(t, open().Play(c, func() Result { panic("in the model") })) }
	require.Panics(t, play)
	require.Empty(t, open().Results)
	require.Panics(t, play)
	play()
	require.NotEmpty(t, open().Results[c.String()].Violation)
	require.NoError(t, open().Play(c, func() Result { return Result{} }))
	require.Equal(t, map[string]Result{c.String(): {}}, open().Results)
}

func TestAReportPassesOnlyWithExactlyTheExpectedFailures(t *testing.T) {
	t.Parallel()
	var journals []*Journal
	for _, p := range Parts() {
		journals = append(journals, &Journal{Part: p, Plan: &Plan{}})
	}
	expected, err := ParseExpected([]byte(`[{cases: /crash/, cause: "I3: NODE is jailed", reason: too late}]`))
	require.NoError(t, err)
	text, passes := Report(journals, expected)
	require.False(t, passes)
	require.Contains(t, text, "no longer occurs: too late")

	journals[0].Results = map[string]Result{
		"shared/roll/crash/1/3": {Violation: "I3: validator-1 is jailed after 1m3s"},
		"each/roll/crash/2/4":   {Violation: "I3: validator-2-node-0 is jailed after 59s"},
	}
	text, passes = Report(journals, nil)
	require.False(t, passes)
	require.Contains(t, text, "FAILED (2): I3: NODE is jailed after N\n  layouts: each shared\n")
	_, passes = Report(journals, expected)
	require.True(t, passes)

	_, err = ParseExpected([]byte(`[{cases: /crash/, cause: I3}]`))
	require.ErrorContains(t, err, "a reason")
}
