package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func event(format string, args ...any) { fmt.Printf("event: "+format+"\n", args...) }

// fakeTable prints what happens. Its networks are numbers.
func fakeTable() []Group {
	cluster := &Cluster{Name: "small", Start: func(*testing.T) func(*testing.T) {
		event("up")
		return func(*testing.T) { event("down") }
	}}
	count := 0
	network := Network[int]{
		New: func(*testing.T, string) int {
			count++
			return count
		},
		Audit: func(_ *testing.T, n int) func() { return func() { event("audit %d", n) } },
		Close: func(_ *testing.T, n int) { event("close %d", n) },
	}
	pass := func(_ *testing.T, n int) { event("pass %d", n) }
	broken := Build{"daemon", func(context.Context) error { return errors.New("no compiler") }}
	return []Group{On(cluster, network,
		New("first", Landing, "roll", pass),
		New("fails", Gate, "roll upgrade", func(t *testing.T, _ int) { t.FailNow() }),
		New("halts", Gate, "upgrade", pass).Final(),
		New("last", Extended, "scale", pass),
		New("unbuilt", Extended, "daemons", pass).Needs(broken),
		New("soak", Search, "roll", pass),
	)}
}

func TestSelection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		Selection
		want    []string
		refusal string
	}{
		"the landing is the default":          {Selection: Selection{Run: "^T$"}, want: []string{"first"}},
		"a level repeats no other level":      {Selection: Selection{Levels: []string{"gate"}}, want: []string{"fails", "halts"}},
		"a label selects no search":           {Selection: Selection{Labels: []string{"roll", "scale"}}, want: []string{"fails", "first", "last"}},
		"a level and a label must both apply": {Selection: Selection{Levels: []string{"search"}, Labels: []string{"roll"}}, want: []string{"soak"}},
		"a label excludes":                    {Selection: Selection{Labels: []string{"-roll", "-daemons"}}, want: []string{"halts", "last"}},
		"names":                               {Selection: Selection{Run: "T//^(last|halts)$/scene|T/small/first"}, want: []string{"first", "halts", "last"}},
		"a run resumes":                       {Selection: Selection{Levels: []string{"gate"}, Skip: "^T$/^small$/^halts$|^T$/^small$/^fails$/^scene$"}, want: []string{"fails"}},
		"everything has passed":               {Selection: Selection{Skip: "^T$/^small$/^(first|leaves-nothing)$"}},
		"only the host's check has failed":    {Selection: Selection{Skip: "^T$/^small$/^first$"}, want: []string{"first"}},
		"a misspelled level":                  {Selection: Selection{Levels: []string{"gate", "extnded"}}, refusal: "unknown level"},
		"a misspelled label":                  {Selection: Selection{Labels: []string{"roll", "scal"}}, refusal: "unknown label"},
		"a misspelled name":                   {Selection: Selection{Run: "T//frist"}, refusal: "no scenario matches"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			selected, err := c.choose("T", fakeTable())
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, slices.Sorted(maps.Keys(selected)))
		})
	}
}

// The fake table fails on purpose, so it runs in a child process.
func TestLoop(t *testing.T) {
	if os.Getenv("FAKE_TABLE") != "" {
		selection, err := FromEnvironment()
		require.NoError(t, err)
		Run(t, fakeTable(), selection)
		return
	}
	run := func(pattern string) (output string, events []string, err error) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", pattern)
		cmd.Env = []string{"FAKE_TABLE=1"}
		out, err := cmd.CombinedOutput()
		for _, match := range regexp.MustCompile(`event: (.*)`).FindAllStringSubmatch(string(out), -1) {
			events = append(events, match[1])
		}
		return string(out), events, err
	}

	output, events, err := run("TestLoop/small")
	require.Error(t, err)
	require.Equal(t, []string{"up", "pass 1", "audit 1", "close 1", "pass 2", "close 2", "pass 3", "audit 3", "close 3", "down"}, events)
	require.Contains(t, output, "--- FAIL: TestLoop/small/unbuilt", "a scenario whose chain cannot be built")
	require.Contains(t, output, "--- PASS: TestLoop/small/leaves-nothing")

	output, events, err = run("TestLoop//last")
	require.NoError(t, err, output)
	require.Equal(t, []string{"up", "pass 1", "audit 1", "close 1", "down"}, events)
}
