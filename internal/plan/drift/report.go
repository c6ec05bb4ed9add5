package drift

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Difference is one deviation from the desired state.
type Difference struct {
	Kind Kind
	// Subject is what differs: a validator's pod, an address, or an object.
	Subject string
	// Observation describes the observed state, with its cause if that is known.
	Found string
	// Action is the action that the reconcile step takes.
	Answer remedy.Advice
	// Advice is the advice for the user, and may be empty.
	Next remedy.Advice
}

// Repair is the operation that brings the network to its desired state.
type Repair struct {
	Operation string // an operation whose definition in package operation sets Repairs
	Wanted    int
	// Changes is the number of validators that are started, stopped, staked, unstaked or restarted.
	Changes int
	// IsResumption is true if the repair only continues unfinished work that was accepted earlier.
	Resume bool
}

func (r Repair) String() string {
	if r.Resume {
		return "resumption of an unfinished " + r.Operation
	}
	if operation.Of(r.Operation).SelectsPods {
		return r.Operation + " of " + plan.Count(r.Changes, "validator")
	}
	return fmt.Sprintf("%s to %d", r.Operation, r.Wanted)
}

// Report is the result of a comparison.
type Report struct {
	Height   int64
	Interval time.Duration // between blocks
	Power    quorum.Power
	// FaultTolerance is how many of the strongest live validators may fail before the
	// chain stops.
	Faults      int
	Target      int // number of validators that the network should have
	Differences []Difference
	// Repair is nil if no repair is needed or allowed.
	Repair *Repair
	// Work identifies Repair in status.attempts, which counts repeated runs. Backoff is how long a continuously running
	// reconciler must wait before it starts Repair.
	Work    network.Work
	Backoff time.Duration
	// NeededOperations are the operations that the reconcile step starts now or later.
	Needed []string
	// StallAdvice is the message for one of NeededOperations if two runs with the same inputs have not helped; empty
	// otherwise.
	Stalled remedy.Advice
	// ExternalValidators is the number of validators in the consensus set that this network does not manage. It is set
	// once they have been reported, after which they no longer count as drift.
	Others int
	// BlockedReason is why there is no repair although a repair is needed; empty otherwise.
	Blocked remedy.Advice
	// Rollout is the state of the pending pod templates.
	Rollout network.RolloutProgress
}

// Summary returns Message as plain text.
func (r Report) Summary() string { return r.Message().String() }

// Message is the report in one line, for the condition Drifted.
func (r Report) Message() remedy.Advice {
	var parts []remedy.Advice
	if len(r.Differences) == 0 {
		parts = append(parts, remedy.New("no drift: %d validators are in the desired state at height %d", r.Target, r.Height))
	}
	if r.Others > 0 {
		parts = append(parts, remedy.Text(externalNote)) // omit their number, because each change of it would cause a write of the status
	}
	// Differences that differ only in their subject are merged into one part.
	var distinct []Difference
	subjects := map[Difference][]string{}
	for _, difference := range r.Differences {
		key := Difference{Kind: difference.Kind, Found: difference.Found, Next: difference.Next}
		subjects[key] = append(subjects[key], difference.Subject)
		if len(subjects[key]) == 1 {
			distinct = append(distinct, key)
		}
	}
	for _, difference := range distinct {
		subject := strings.Join(subjects[difference], ", ")
		if len(subjects[difference]) > 1 {
			subject = "each of " + subject
		}
		line := remedy.New("%s: %s %s", difference.Kind, subject, difference.Found)
		if !difference.Next.Empty() {
			line = remedy.New("%s (%s)", line, difference.Next)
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
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", difference.Kind, difference.Subject, difference.Found, difference.Answer)
	}
	return table.Flush()
}

// Reason returns the first difference's kind, as the reason of the condition Drifted.
func (r Report) Reason() string {
	if len(r.Differences) == 0 {
		return "AsWanted"
	}
	return string(r.Differences[0].Kind)
}
