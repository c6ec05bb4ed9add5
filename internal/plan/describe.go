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
		heading: func(w io.Writer, p *Plan) { p.Rolling.Upgrade.write(w, p) },
		summary: func(p *Plan) string {
			return fmt.Sprintf("upgrade at height %d: %s to get the new binary", p.Rolling.Upgrade.Height, p.changed())
		},
	},
	operation.Resync: {
		heading: func(w io.Writer, p *Plan) { p.Resyncing.write(w, p) },
		summary: func(p *Plan) string { return fmt.Sprintf("resync of %s from %s", p.Changes[0].Pod, p.Resyncing.Source) },
	},
	operation.Recover: {
		heading: func(w io.Writer, p *Plan) { p.Recovering.write(w, p) },
		summary: func(p *Plan) string { return "the chain is halted: " + p.changed() + " to restart together" },
	},
	operation.Rotate: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, p.newKey()) },
		summary: (*Plan).newKey,
	},
	operation.Roll: {
		heading: func(w io.Writer, p *Plan) { p.writeLine(w, "roll "+p.changed()) },
		summary: func(p *Plan) string { return "roll: " + p.changed() + " to restart" },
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
		return fmt.Sprintf("nothing to do: %s running and in consensus", CountAre(p.Replicas, "validator"))
	}
	return fmt.Sprintf("%s from %d to %d: %s to start, %s in %s, %s to stop", p.Operation, p.Replicas, p.Wanted,
		Count(len(p.Added), "pod"), Count(len(p.Changes), "transaction"), Count(len(p.Batches), "batch"), Count(len(p.Removed), "pod"))
}

func (p *Plan) writeHeading(w io.Writer) {
	if d, ok := descriptions[p.Operation]; ok {
		d.heading(w, p)
		return
	}
	p.writeLine(w, fmt.Sprintf("%s from %d to %s", p.Operation, p.Replicas, Count(p.Wanted, "validator")))
}

func (p *Plan) writeLine(w io.Writer, what string) {
	fmt.Fprintf(w, "Plan: %s, at height %d (a block every %s)\n", what, p.Height, p.Interval)
}

func (p *Plan) changed() string { return Count(len(p.Changes), p.noun()) }

// nodeNoun returns "validator" if the plan changes only the validators' primary nodes. It returns "node" if the plan
// also changes a non-validator node, or an additional node that shares a validator's remote signer.
func (p *Plan) noun() string {
	if slices.ContainsFunc(p.Changes, func(auth Change) bool { return roster.IsFurther(auth.Ordinal) }) {
		return "node"
	}
	return "validator"
}

func (p *Plan) newKey() string {
	return fmt.Sprintf("new consensus key %s for %s", p.Key, p.Changes[0].Pod)
}
