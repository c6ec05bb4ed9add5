package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Outcome is the part of a Result by which two versions of Rollcall are compared. It has no messages
// and no times, so a change of wording or pace alone does not change it.
type Outcome struct {
	Violated Invariant `json:"violated,omitempty"`
	// Commands are those of the history, and Advised those that the user runs after it.
	Commands []Exit `json:"commands,omitempty"`
	Advised  []Exit `json:"advised,omitempty"`
	// Settled is the state of the network before the advised commands, and Final the state after them.
	Settled string   `json:"settled"`
	Final   string   `json:"final"`
	Nodes   []string `json:"nodes"`
	// Attributed are the halts and jailings with a recorded cause, and Exemptions the other excuses.
	Attributed []string `json:"attributed,omitempty"`
	Exemptions []string `json:"exemptions,omitempty"`
}

// Exit is the end of a command.
type Exit struct {
	Command string `json:"command"`
	// Status is "exit" and the exit code of the last pod, "killed", or "unfinished".
	Status string `json:"status"`
}

func (o Outcome) String() string {
	var text strings.Builder
	for _, e := range o.Commands {
		fmt.Fprintf(&text, "%s: %s\n", e.Status, e.Command)
	}
	fmt.Fprintf(&text, "after reconcile: %s\n", o.Settled)
	for _, e := range o.Advised {
		fmt.Fprintf(&text, "%s: %s\n", e.Status, e.Command)
	}
	fmt.Fprintf(&text, "at the end: %s\n", o.Final)
	for _, nodes := range o.Nodes {
		fmt.Fprintln(&text, nodes)
	}
	for _, harm := range o.Attributed {
		fmt.Fprintf(&text, "attributed: %s\n", harm)
	}
	for _, exemption := range o.Exemptions {
		fmt.Fprintf(&text, "exempt: %s\n", exemption)
	}
	if o.Violated != "" {
		fmt.Fprintf(&text, "violates %s\n", o.Violated)
	}
	return text.String()
}

// noteCommand adds a command that starts to the outcome, and returns the function that records its end.
func (w *world) noteCommand(j *job) (ended func()) {
	exits := &w.Outcome.Commands
	if w.following {
		exits = &w.Outcome.Advised
	}
	a, index := j.action, len(*exits)
	a.During, a.DuringEffect, a.Delay, a.Interruption = 0, "", 0, ""
	a.NoRetry = false
	*exits = append(*exits, Exit{Command: a.String(), Status: "unfinished"})
	return func() {
		status := fmt.Sprint("exit ", int(fault.CodeOf(j.err)))
		if errors.Is(j.err, errKilled) {
			status = "killed"
		}
		(*exits)[index].Status = status
	}
}

// noteEnd completes the outcome.
func (w *world) noteEnd() {
	w.Outcome.Final, w.Outcome.Nodes = w.state(), w.describeNodes()
	w.Outcome.Exemptions = slices.Sorted(maps.Keys(w.Statistics[exemptionTable]))
	w.Outcome.Attributed = slices.Sorted(maps.Keys(w.Statistics[causeTable]))
	w.countShares()
	w.Conditions = w.network().Status.Conditions
	for _, v := range w.followers() {
		if !w.follows(v) {
			w.Down = append(w.Down, v.name)
		}
	}
	if w.Violation != nil {
		w.Outcome.Violated = w.Violation.Invariant
	}
}

// describeNodes returns one line for each group of nodes with the same status on the chain and the same pod.
func (w *world) describeNodes() (lines []string) {
	groups := map[string][]string{}
	for _, v := range w.validators {
		record, pod := w.chain.Validator(v.operator), v.cluster.Pod(v.pod)
		if record.Key == "" && pod == nil {
			continue
		}
		status, runs := "not staked", "no pod"
		if record.Key != "" {
			status = strings.ToLower(string(record.Status))
		}
		if pod != nil {
			runs = describe(&pod.Spec)
		}
		state := status + ", " + runs
		groups[state] = append(groups[state], v.name)
	}
	for state, names := range groups {
		lines = append(lines, strings.Join(names, " ")+": "+state)
	}
	slices.Sort(lines)
	return lines
}
