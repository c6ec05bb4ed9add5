package single

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// size counts the cases of some parts.
type size struct {
	cases, played int
	cpu           time.Duration
}

func (s *size) add(j *Journal) {
	s.cases, s.played = s.cases+len(j.Plan.Cases), s.played+len(j.Results)
	for _, r := range j.Results {
		s.cpu += r.CPU
	}
}

// groups are the names of cases by what they have in common.
type groups map[string][]string

// Report describes the size and the failures of some parts. It passes if every part is enumerated, every failure is
// expected, and, once all cases are played, every expected failure has occurred.
func Report(journals []*Journal, expected []Expected) (text string, passes bool) {
	var out strings.Builder
	failed, excused, exempt, used := groups{}, groups{}, groups{}, map[int]bool{}
	for _, j := range journals {
		if j.Plan == nil {
			failed.add("the part is not enumerated", j.Part.Alone().String())
		} else if j.Plan.Failure != "" {
			fmt.Fprintf(&out, "%s fails without a fault: %s\n", j.Part, j.Plan.Failure)
		}
		for _, name := range slices.Sorted(maps.Keys(j.Results)) {
			r := j.Results[name]
			for _, exemption := range r.Exemptions {
				exempt.add(exemption, name)
			}
			if i := slices.IndexFunc(expected, func(e Expected) bool { return e.Matches(name, r.Violation) }); i >= 0 {
				used[i] = true
				excused.add(expected[i].Reason, name)
			} else if r.Violation != "" {
				failed.add(Cause(r.Violation), name)
			}
		}
	}
	exempt.print(&out, "exempt")
	excused.print(&out, "expected")
	failed.print(&out, "FAILED")
	all, passes := printSizes(&out, journals), len(failed) == 0
	for i, e := range expected {
		if !used[i] && len(journals) == len(Parts()) && all.played >= all.cases {
			passes = false
			fmt.Fprintf(&out, "FAILED: remove the expected failure that no longer occurs: %s\n", e.Reason)
		}
	}
	fmt.Fprintf(&out, "%d of %d cases are played: %d fail for %d causes, and %d more fail as expected\n", all.played, all.cases, failed.count(), len(failed), excused.count())
	return out.String(), passes
}

func printSizes(out *strings.Builder, journals []*Journal) (all size) {
	sizes := make([]size, len(layouts))
	for _, j := range journals {
		if j.Plan != nil {
			sizes[j.Part.layout].add(j)
			all.add(j)
		}
	}
	const row = "%-12s %6v %6v %9v\n"
	fmt.Fprintf(out, "\n"+row, "LAYOUT", "CASES", "PLAYED", "CPU")
	for i, s := range sizes {
		if s.cases > 0 {
			fmt.Fprintf(out, row, layouts[i].name, s.cases, s.played, s.cpu.Round(time.Second))
		}
	}
	fmt.Fprintf(out, row, "all", all.cases, all.played, all.cpu.Round(time.Second))
	return all
}

func (g groups) add(common, name string) { g[common] = append(g[common], name) }

func (g groups) count() (cases int) {
	for _, names := range g {
		cases += len(names)
	}
	return cases
}

// print starts with the largest group.
func (g groups) print(out *strings.Builder, title string) {
	for _, common := range slices.SortedFunc(maps.Keys(g), func(a, b string) int { return cmp.Or(len(g[b])-len(g[a]), cmp.Compare(a, b)) }) {
		fmt.Fprintf(out, "\n%s (%d): %s\n", title, len(g[common]), common)
		for i, field := range []string{"layouts", "operations", "faults"} {
			values := map[string]bool{}
			for _, name := range g[common] {
				values[strings.Split(name, "/")[i]] = true
			}
			fmt.Fprintf(out, "  %s: %s\n", field, strings.Join(slices.Sorted(maps.Keys(values)), " "))
		}
		fmt.Fprintf(out, "  for example: SEED=%s\n", g[common][0])
	}
}
