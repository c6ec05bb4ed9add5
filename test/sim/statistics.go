package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

// Statistics count what has happened in histories, by table, row and column. A simulator whose
// commands are refused, or whose faults miss, finds no violation either.
type Statistics map[Table]map[string]map[string]int

// Table is the title of a table of Statistics.
type Table string

// The tables.
const (
	commandTable      Table = "command"
	editTable         Table = "edit"
	faultTable        Table = "fault"
	noiseTable        Table = "event"
	worldTable        Table = "network"
	interruptionTable Table = "interruption"
	exemptionTable    Table = "exemption"
	causeTable        Table = "halt or jailing with a recorded cause"
	shareTable        Table = "share of the histories"
	endTable          Table = "state of the network"
	adviceTable       Table = "command after the history"
)

const ready = "ready"

// The columns that Missing requires.
const (
	succeeded = "succeeded"
	failed    = "failed"
	occurred  = "occurred"
	planned   = "planned"
	histories = "histories"
)

var tables = []Table{worldTable, commandTable, editTable, faultTable, noiseTable, interruptionTable, causeTable, exemptionTable, endTable, adviceTable}

func (s Statistics) add(t Table, row, column string, n int) {
	if s[t] == nil {
		s[t] = map[string]map[string]int{}
	}
	if s[t][row] == nil {
		s[t][row] = map[string]int{}
	}
	s[t][row][column] += n
}

// Add adds other statistics.
func (s Statistics) Add(other Statistics) {
	for t, rows := range other {
		for row, columns := range rows {
			for column, n := range columns {
				s.add(t, row, column, n)
			}
		}
	}
}

// Missing returns the kinds of actions and interruptions that have never had their intended outcome.
func (s Statistics) Missing() (missing []string) {
	for _, k := range history.Kinds() {
		t, column := editTable, occurred
		switch {
		case k.IsFault():
			t = faultTable
		case k.MustFail():
			t, column = commandTable, failed
		case k.IsCommand():
			t, column = commandTable, succeeded
		}
		if s[t][string(k)][column] == 0 {
			missing = append(missing, fmt.Sprintf("the %s %q has never %s", t, k, column))
		}
	}
	for _, row := range noiseRows {
		if s[noiseTable][row][occurred] == 0 {
			missing = append(missing, fmt.Sprintf("the event %q has never occurred", row))
		}
	}
	for _, trait := range slices.Sorted(maps.Keys(traits(history.Setup{}))) {
		if s[worldTable][trait][histories] == 0 {
			missing = append(missing, fmt.Sprintf("no network has had the trait %q", trait))
		}
	}
	for _, i := range history.Interruptions() {
		if s[interruptionTable][string(i)][occurred] == 0 {
			missing = append(missing, fmt.Sprintf("the interruption %q has never occurred", i))
		}
	}
	return missing
}

func (s Statistics) String() string {
	var text strings.Builder
	for _, t := range tables {
		totals, all := map[string]int{}, 0
		for _, columns := range s[t] {
			for column, n := range columns {
				totals[column], all = totals[column]+n, all+n
			}
		}
		out, columns := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0), slices.Sorted(maps.Keys(totals))
		line := func(title string, cell func(column string) string) {
			for _, column := range columns {
				title += "\t" + cell(column)
			}
			fmt.Fprintln(out, title)
		}
		line("\n"+strings.ToUpper(string(t)), strings.ToUpper)
		for _, row := range slices.Sorted(maps.Keys(s[t])) {
			line(row, func(column string) string { return fmt.Sprint(s[t][row][column]) })
		}
		line("all", func(column string) string {
			if t == commandTable {
				return fmt.Sprintf("%d (%d%%)", totals[column], 100*totals[column]/all)
			}
			return fmt.Sprint(totals[column])
		})
		_ = out.Flush() // a strings.Builder does not fail
	}
	return text.String() + s.shares()
}

// The rows of shareTable.
const (
	anyHistory    = "all"
	withCause     = "with a halt or jailing that has a recorded cause"
	withExemption = "with an exemption other than an accepted pause"
	withEither    = "with either"
	withPause     = "with an accepted pause"
)

func (s Statistics) shares() string {
	text, all := "\n"+strings.ToUpper(string(shareTable))+"\n", s[shareTable][anyHistory][histories]
	for _, row := range []string{withCause, withExemption, withEither, withPause} {
		n := s[shareTable][row][histories]
		text += fmt.Sprintf("%s: %d of %d (%.1f%%)\n", row, n, all, 100*float64(n)/float64(max(1, all)))
	}
	return text
}

func (w *world) countShares() {
	attributed, paused := len(w.Outcome.Attributed) > 0, slices.Contains(w.Outcome.Exemptions, acceptedPause)
	exempt := slices.ContainsFunc(w.Outcome.Exemptions, func(e string) bool { return e != acceptedPause })
	for row, applies := range map[string]bool{anyHistory: true, withCause: attributed, withExemption: exempt, withEither: attributed || exempt, withPause: paused} {
		if applies {
			w.countOnce(shareTable, row)
		}
	}
}

// countOnce counts a history in a row.
func (w *world) countOnce(t Table, row string) {
	if w.Statistics[t][row] == nil {
		w.count(t, row, histories)
	}
}

func (w *world) count(t Table, row, column string) { w.Statistics.add(t, row, column, 1) }

// traits returns the properties that a network can have, and whether it has them.
func traits(s history.Setup) map[string]bool {
	powers, total := s.Powers(), int64(0)
	for _, power := range powers {
		total += power
	}
	all := map[string]bool{
		"1 to 3 validators": len(powers) < 4, "8 or more validators": len(powers) >= 8, "unequal stake": slices.Min(powers) < slices.Max(powers),
		"a validator with exactly one third": 3*slices.Max(powers) == total, "a validator with exactly two thirds": 3*slices.Max(powers) == 2*total,
		"starts of half an hour": s.StartSeconds >= 1800,
	}
	for _, topology := range []history.Topology{history.Star, history.Line, history.PodNames} {
		all["topology "+string(topology)] = s.Topology == topology
	}
	for _, o := range s.Options() {
		all[o.Name] = *o.On
	}
	for _, q := range s.Quantities() {
		all[q.Name] = *q.Value != 0
	}
	return all
}

func (w *world) countWorld() {
	for trait, has := range traits(w.Setup) {
		if has {
			w.count(worldTable, trait, histories)
		}
	}
}

// outcome classifies the end of a command.
func (j *job) outcome() string {
	switch code := fault.CodeOf(j.err); {
	case code == fault.OK:
		return succeeded
	case j.process.killed || j.process.terminated:
		return "interrupted"
	case (code == fault.Config || code == fault.Refused) && len(j.restarted) == 0:
		return "refused"
	case code == fault.LockBusy:
		return "lock busy"
	case code == fault.SignatureRequired:
		return "unsigned"
	}
	return failed
}

// state describes the network after reconcile.
func (w *world) state() string {
	state := ready
	switch {
	case w.halted():
		state = "halted"
	case w.condition(v1alpha1.ConditionStalled):
		state = "stalled"
	case !w.condition(v1alpha1.ConditionReady):
		state = "not ready"
	case w.condition(v1alpha1.ConditionDrifted):
		state = "ready, with drift"
	}
	return state
}
