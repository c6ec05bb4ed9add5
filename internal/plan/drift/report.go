package drift

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Repair is the operation that brings the network to its desired state.
type Repair struct {
	Operation    string // the name of an operation that has IsUsableForRepair set
	DesiredCount int
	// Changes is the number of validators that are started, stopped, staked, unstaked or restarted.
	Changes int
	// IsResumption is true if the repair only continues unfinished work that was accepted earlier.
	IsResumption bool
	// ForUpdateStrategy is true if the resumption is needed because of a StatefulSet's update strategy.
	ForUpdateStrategy bool
}

func (r Repair) String() string {
	if r.ForUpdateStrategy {
		return "correction of the update strategy"
	}
	if r.IsResumption {
		return "resumption of an unfinished " + r.Operation
	}
	if operation.Get(r.Operation).SelectsPods {
		return r.Operation + " of " + plan.CountNoun(r.Changes, "validator")
	}
	return fmt.Sprintf("%s to %d", r.Operation, r.DesiredCount)
}

// Report is the result of a comparison.
type Report struct {
	Height   int64
	Interval time.Duration // between blocks
	Power    quorum.Power
	// FaultTolerance is how many of the strongest live validators may fail before the
	// chain stops.
	FaultTolerance int
	TargetCount    int // number of validators that the network should have
	Differences    []diag.Finding
	// Repair is nil if no repair is needed or allowed.
	Repair *Repair
	// Work is the ID under which status.attempts counts the repeated runs of Repair. Backoff is how long a continuously
	// running reconciler must wait before it starts Repair.
	Work    network.RepairID
	Backoff time.Duration
	// NeededOperations are the operations that the reconcile step starts now or later.
	NeededOperations []string
	// StallAdvice tells the user what to do if one of NeededOperations has already run twice with the same inputs, and
	// has not helped. It is empty otherwise.
	StallAdvice remedy.Advice
	// ExternalValidators is the number of validators in the consensus set that this network does not manage. It is set
	// once they have been reported, after which they no longer count as drift.
	ExternalValidators int
	// BlockedReason is why there is no repair although a repair is needed; empty otherwise.
	BlockedReason remedy.Advice
	// Rollout is the state of the pod templates that are not deployed to all pods yet.
	Rollout network.RolloutProgress
}

// Summary is the report in one line.
func (r Report) Summary() string {
	return r.describe(fmt.Sprintf("no drift: %d validators are in the desired state at height %d", r.TargetCount, r.Height)).String()
}

// Message is the report for the condition Drifted. Without drift, it has no numbers, because the condition is then not
// written again.
func (r Report) Message() remedy.Advice { return r.describe("no drift") }

func (r Report) describe(withoutDrift string) remedy.Advice {
	var parts []remedy.Advice
	if len(r.Differences) == 0 {
		parts = append(parts, remedy.Text(withoutDrift))
	}
	if r.ExternalValidators > 0 {
		parts = append(parts, remedy.Text(externalNote)) // omit their number, because each change of it would cause a write of the status
	}
	// Differences that differ only in their subject are merged into one part.
	var distinct []diag.Finding
	for _, difference := range r.Differences {
		i := slices.IndexFunc(distinct, func(f diag.Finding) bool {
			return f.Reason == difference.Reason && f.Message == difference.Message && f.Advice == difference.Advice
		})
		if i < 0 {
			distinct = append(distinct, difference)
		} else {
			distinct[i].Subjects = append(slices.Clip(distinct[i].Subjects), difference.Subjects...)
		}
	}
	for _, difference := range distinct {
		subject := strings.Join(difference.Subjects, ", ")
		if len(difference.Subjects) > 1 {
			subject = "each of " + subject
		}
		line := remedy.New("%s: %s %s", difference.Reason, subject, difference.Message)
		if !difference.Advice.IsEmpty() {
			line = remedy.New("%s (%s)", line, difference.Advice)
		}
		parts = append(parts, line)
	}
	return remedy.Join("; ", parts...)
}

// Write writes the differences as a table.
func (r Report) Write(w io.Writer) error {
	table := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(table, "DRIFT\tSUBJECT\tFOUND\tACTION")
	for _, difference := range r.Differences {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", difference.Reason, difference.Subject(), difference.Message, difference.Repair)
	}
	return table.Flush()
}

// Reason returns the first difference's kind, as the reason of the condition Drifted.
func (r Report) Reason() string {
	if len(r.Differences) == 0 {
		return "AsWanted"
	}
	return string(r.Differences[0].Reason)
}
