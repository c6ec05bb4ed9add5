package plan

import (
	"fmt"
	"io"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file has the headings and the one-line summaries with which each operation's plan is printed.

// description is how the plans of one operation are presented.
type description struct {
	heading func(io.Writer, *Plan)
	summary func(*Plan) string
}

// descriptions has the wording by operation name. Operations that add or remove validators are not listed, because they
// share a default wording.
var descriptions = map[string]description{
	operation.Upgrade: {
		heading: func(w io.Writer, p *Plan) { p.RollingRestart.Upgrade.write(w, p) },
		summary: func(p *Plan) string {
			return fmt.Sprintf("upgrade at height %d: %s to get the new binary", p.RollingRestart.Upgrade.Height, p.describeChangeCount())
		},
	},
	operation.Resync: {
		heading: func(w io.Writer, p *Plan) { p.Resync.write(w, p) },
		summary: func(p *Plan) string { return fmt.Sprintf("resync of %s from %s", p.Changes[0].Pod, p.Resync.Source) },
	},
	operation.Recover: {
		heading: func(w io.Writer, p *Plan) { p.Recovery.write(w, p) },
		summary: func(p *Plan) string {
			return "the chain is halted: " + p.describeChangeCount() + " to restart together"
		},
	},
	operation.Rotate: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, p.describeNewKey()) },
		summary: (*Plan).describeNewKey,
	},
	operation.Roll: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, "roll "+p.describeChangeCount()) },
		summary: func(p *Plan) string { return "roll: " + p.describeChangeCount() + " to restart" },
	},
	operation.Handover: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, "hand over a validator's consensus key") },
		summary: func(p *Plan) string { return "handover of the key of " + p.Changes[0].Pod },
	},
	operation.Unjail: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, "unjail a validator") },
		summary: func(p *Plan) string {
			return fmt.Sprintf("unjail %s, which is %s", p.Changes[0].Pod, p.Changes[0].State)
		},
	},
}

// Summary describes a complete plan in one line.
func (p *Plan) Summary() string {
	if d, ok := descriptions[p.Operation]; ok {
		return d.summary(p)
	}
	if p.Empty() {
		return fmt.Sprintf("nothing to do: %s running and in consensus", CountNounWithVerb(p.Replicas, "validator"))
	}
	return fmt.Sprintf("%s from %d to %d: %s to start, %s in %s, %s to stop", p.Operation, p.Replicas, p.DesiredCount,
		CountNoun(len(p.PodsToStart), "pod"), CountNoun(len(p.Changes), "transaction"), CountNoun(len(p.Batches), "batch"), CountNoun(len(p.PodsToStop), "pod"))
}

func (p *Plan) writeHeading(w io.Writer) {
	if d, ok := descriptions[p.Operation]; ok {
		d.heading(w, p)
		return
	}
	p.writeLine(w, fmt.Sprintf("%s from %d to %s", p.Operation, p.Replicas, CountNoun(p.DesiredCount, "validator")))
}

func (p *Plan) writeLine(w io.Writer, what string) {
	fmt.Fprintf(w, "Plan: %s, at height %d (a block every %s)\n", what, p.Height, p.Interval)
}

func (p *Plan) describeChangeCount() string { return CountNoun(len(p.Changes), p.nodeNoun()) }

// nodeNoun returns "validator" if the plan changes only the validators' primary nodes. It returns "node" if the plan
// also changes a non-validator node, or an additional node that shares a validator's remote signer.
func (p *Plan) nodeNoun() string {
	if slices.ContainsFunc(p.Changes, func(change Change) bool { return roster.IsAuxiliary(change.Ordinal) }) {
		return "node"
	}
	return "validator"
}

func (p *Plan) describeNewKey() string {
	return fmt.Sprintf("new consensus key %s for %s", p.NewKeyAddress, p.Changes[0].Pod)
}
