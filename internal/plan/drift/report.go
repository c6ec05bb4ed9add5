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
	// Found describes the observed state, with its cause if that is known.
	Found string
	// Answer is the action that reconcile takes.
	Answer remedy.Advice
	// Next is the advice for the user, and may be empty.
	Next remedy.Advice
}

// Repair is the operation that brings the network to its desired state.
type Repair struct {
	Operation string // an operation whose definition in package operation sets Repairs
	Wanted    int
	// Changes is the number of validators that are started, stopped, staked, unstaked or restarted.
	Changes int
	// Resume is true if the repair only continues unfinished work that was accepted earlier.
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
	// Faults is how many of the strongest live validators may fail before the
	// chain stops.
	Faults      int
	Target      int // number of validators that the network should have
	Differences []Difference
	// Repair is nil if no repair is needed or allowed.
	Repair *Repair
	// Work identifies Repair in status.attempts. Backoff is how long a continuously running reconciler must wait
	// before it starts Repair.
	Work    network.Work
	Backoff time.Duration
	// Needed are the operations that reconcile starts now or later.
	Needed []string
	// Stalled is the message of such an operation if two runs with the same inputs have not helped.
	Stalled remedy.Advice
	// Others is the number of external validators in the consensus set, once they have been reported. They then no
	// longer count as drift.
	Others int
	// Blocked is why there is no repair although one is needed; empty otherwise.
	Blocked remedy.Advice
	// Rollout is the state of the pending pod templates.
	Rollout network.RolloutProgress
}

// Summary is the text of Message.
func (r Report) Summary() string { return r.Message().String() }

// Message is the report in one line, for the condition Drifted.
func (r Report) Message() remedy.Advice {
	var all []remedy.Advice
	if len(r.Differences) == 0 {
		all = append(all, remedy.New("no drift: %d validators are in the desired state at height %d", r.Target, r.Height))
	}
	if r.Others > 0 {
		all = append(all, remedy.Text(externalNote)) // without their number, whose changes would cause writes
	}
	var distinct []Difference
	subjects := map[Difference][]string{}
	for _, d := range r.Differences {
		same := Difference{Kind: d.Kind, Found: d.Found, Next: d.Next}
		subjects[same] = append(subjects[same], d.Subject)
		if len(subjects[same]) == 1 {
			distinct = append(distinct, same)
		}
	}
	for _, d := range distinct {
		subject := strings.Join(subjects[d], ", ")
		if len(subjects[d]) > 1 {
			subject = "each of " + subject
		}
		line := remedy.New("%s: %s %s", d.Kind, subject, d.Found)
		if !d.Next.Empty() {
			line = remedy.New("%s (%s)", line, d.Next)
		}
		all = append(all, line)
	}
	return remedy.Join("; ", all...)
}

// Write writes the differences as a table.
func (r Report) Write(w io.Writer) error {
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "DRIFT\tSUBJECT\tFOUND\tACTION")
	for _, d := range r.Differences {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", d.Kind, d.Subject, d.Found, d.Answer)
	}
	return t.Flush()
}

// Reason is the first difference's kind, for a condition.
func (r Report) Reason() string {
	if len(r.Differences) == 0 {
		return "AsWanted"
	}
	return string(r.Differences[0].Kind)
}
