package single

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// This file merges equivalent cases, by the rules that docs/development/safety-tests.md states.

// Kind is what an effect changes.
type Kind int

// The kinds. Only Rollcall reads the first three.
const (
	Progress Kind = iota // the name of the current step, and nothing else
	Status               // the ValidatorNetwork
	Lock
	Workload // any other object
	Restart
	Transaction
)

func (k Kind) isRecord() bool { return k <= Lock }

// Effect is a write of a command.
type Effect struct {
	Kind Kind
	// Node is the index of the node of a restart or a transaction, and Cluster that of the written member.
	Node, Cluster int
	At            time.Time
	Height        int64
}

// shortestWait is a time between two effects in which the chain or a kubelet may act.
const shortestWait = 500 * time.Millisecond

// point is an effect with its surroundings.
type point struct {
	Effect
	number int
	// subject is the node that the operation works on.
	subject               int
	afterWait, beforeWait bool
	// partial is true if only one member cluster has the record so far.
	partial bool
}

// points returns the effects without the further copies of a record, and without repeated restarts.
func (p Part) points(effects []Effect) (all []point) {
	op := operations[p.operation]
	subject := op.actions[len(op.actions)-1].Validator
	if first := slices.IndexFunc(effects, func(e Effect) bool { return e.Kind >= Restart }); first >= 0 {
		subject = effects[first].Node
	}
	waits := func(i int) bool { return i+1 == len(effects) || effects[i+1].At.Sub(effects[i].At) >= shortestWait }
	for i := 0; i < len(effects); {
		e, last := effects[i], i+copies(effects[i:])-1
		if e.Kind >= Restart {
			subject = e.Node
		}
		if last > i {
			all = append(all, point{Effect: e, number: i + 1, subject: subject, afterWait: i > 0 && waits(i-1), partial: true})
		}
		all = append(all, point{Effect: e, number: last + 1, subject: subject, afterWait: last > 0 && waits(last-1), beforeWait: waits(last)})
		i = last + 1
	}
	return withoutRepeats(all)
}

// copies counts the leading effects that write one record to different member clusters.
func copies(effects []Effect) int {
	first, seen := effects[0], map[int]bool{}
	for _, e := range effects {
		if !e.Kind.isRecord() || e.Kind != first.Kind || seen[e.Cluster] || e.At.Sub(first.At) >= shortestWait {
			break
		}
		seen[e.Cluster] = true
	}
	return max(1, len(seen))
}

// withoutRepeats leaves out the effects from one validator's restart to the next one, if an earlier
// validator had the same. Restarts without a block between them add up, so each of those is kept.
func withoutRepeats(all []point) (kept []point) {
	var seen [][]point
	for len(all) > 0 {
		next := 1 + slices.IndexFunc(all[1:], func(p point) bool { return p.Kind == Restart })
		if next == 0 {
			break
		}
		round := all[:next]
		alone := all[next].Height > round[0].Height && all[next].Node != round[0].Node && max(round[0].Node, all[next].Node) < history.SentryA
		if !alone || !slices.ContainsFunc(seen, func(earlier []point) bool { return sameKinds(earlier, round) }) {
			kept = append(kept, round...)
		}
		all = all[next:]
		if alone {
			seen = append(seen, round)
		}
	}
	return append(kept, all...)
}

func sameKinds(a, b []point) bool {
	return slices.EqualFunc(a, b, func(a, b point) bool { return a.Kind == b.Kind })
}

func changes(all []point) []point {
	return slices.DeleteFunc(slices.Clone(all), func(p point) bool { return p.Kind.isRecord() })
}

// Cases returns the part's cases, from the effects of its command without a fault. inBase are those of
// its Base; nil if it has none.
func (p Part) Cases(effects, inBase []Effect) []Case {
	all, points := []Case{p.Alone()}, p.points(effects)
	alike := inBase != nil && sameKinds(changes(points), changes(p.points(inBase)))
	firstProgress := slices.IndexFunc(points, func(at point) bool { return at.Kind == Progress })
	for n, at := range points {
		covered := at.Kind == Progress && n != firstProgress || inBase != nil && !at.partial && (at.Kind.isRecord() || alike && at.Kind == Workload)
		for _, i := range interruptions {
			if at.distinguishes(i.kind, covered) {
				all = append(all, Case{p, i.name, 0, at.number})
			}
		}
		for _, f := range p.faults() {
			if !at.exposes(f) || alike && f.reach&layouts[p.layout].differs == 0 {
				continue
			}
			for _, target := range p.targets(f, at.subject) {
				all = append(all, Case{p, f.name, target, at.number})
			}
		}
	}
	return all
}

// distinguishes reports whether an interruption needs a case. covered is true if another case interrupts the same write.
func (at point) distinguishes(i history.Interruption, covered bool) bool {
	switch i {
	case history.KillBefore:
		return at.afterWait
	case history.LostReply:
		return !covered
	}
	return !covered || at.beforeWait
}

// exposes reports whether a fault outside the run needs a case. Kubernetes answers an eviction or a
// deletion from the present objects, so each write to those counts.
func (at point) exposes(f fault) bool {
	return at.number == 1 || at.beforeWait || f.reach&pods != 0 && !at.Kind.isRecord()
}

// targets returns one node of each role. The first validator is in the run's cluster.
func (p Part) targets(f fault, subject int) []int {
	switch f.aim {
	case network:
		return []int{0}
	case subjectNode:
		return []int{subject}
	}
	s, other := layouts[p.layout].setup, 0
	if subject == 0 || f.aim == anyCluster && s.ClusterOf(subject) == 0 {
		other = 1
	}
	switch {
	case s.Followers == "":
		return []int{subject, other}
	case subject == history.SentryA:
		return []int{subject, other, history.SentryB}
	}
	return []int{subject, other, history.SentryA}
}
