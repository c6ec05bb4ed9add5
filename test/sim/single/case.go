package single

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// Part is an operation in a layout.
type Part struct{ layout, operation int }

// Parts returns all parts.
func Parts() (all []Part) {
	for l := range layouts {
		for o, op := range operations {
			if op.exists == nil || op.exists(layouts[l].setup) {
				all = append(all, Part{l, o})
			}
		}
	}
	return all
}

func (p Part) String() string { return layouts[p.layout].name + "/" + operations[p.operation].name }

// Base returns the same operation in the layout that the part varies, if there is one.
func (p Part) Base() (Part, bool) {
	base := Part{slices.IndexFunc(layouts, func(l layout) bool { return l.name == layouts[p.layout].base }), p.operation}
	return base, slices.Contains(Parts(), base)
}

// Alone returns the case without a fault.
func (p Part) Alone() Case { return Case{Part: p, fault: noFault} }

// history has one seed for all cases of the part, so that they are the same until the fault.
func (p Part) history() history.History {
	op, s := operations[p.operation], layouts[p.layout].setup
	s.Resyncs, s.NodeStatus, s.JobPolicy, s.Arriving = true, true, true, op.actions[0].Kind == history.HandoverIn
	copy(s.Stakes[:], slices.Repeat([]int64{100}, op.validators))
	all, block := slices.Clone(op.actions), max(1, s.BlockSeconds)
	switch last := &all[len(all)-1]; {
	case last.Kind == history.Unjail: // the isolation lasts until the jailing
		all[0].N = (cmp.Or(s.Window, 120)/2 + 10) * block
		last.Delay = time.Duration(all[0].N+5*block) * time.Second
	case last.Kind == history.UpgradeAtHeight: // every node restarts before the height
		last.N = 150
		if s.Window > 0 || s.Followers != "" {
			last.N = 300
		}
	case last.Kind == history.Resync && s.ResyncsByJob():
		last.Kind = history.ResyncByJob
	}
	return history.History{Seed: uint64(crc32.ChecksumIEEE([]byte(p.String()))), Setup: s, Actions: all}
}

const noFault = "none"

// Case is a part with one fault.
type Case struct {
	Part  Part
	fault string
	// target is the index of the node that the fault hits, alone or with its cluster. effect counts from 1.
	target, effect int
}

// String returns the name that Parse reads: LAYOUT/OPERATION/FAULT/TARGET/EFFECT.
func (c Case) String() string { return fmt.Sprintf("%s/%s/%d/%d", c.Part, c.fault, c.target, c.effect) }

// Parse returns the case with a name, if there is one.
func Parse(name string) (c Case, ok bool) {
	for _, c.Part = range Parts() {
		if rest, found := strings.CutPrefix(name, c.Part.String()+"/"); found {
			_, err := fmt.Sscan(strings.ReplaceAll(rest, "/", " "), &c.fault, &c.target, &c.effect)
			return c, err == nil && c.String() == name && (c == c.Part.Alone() || c.exists())
		}
	}
	return Case{}, false
}

func (c Case) exists() bool {
	return slices.Contains(c.Part.faultNames(), c.fault) && c.effect > 0 && slices.Contains(c.Part.nodes(), c.target)
}

func (p Part) faults() []fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return f.exists != nil && !f.exists(layouts[p.layout].setup) })
}

func (p Part) faultNames() (names []string) {
	for _, i := range interruptions {
		names = append(names, i.name)
	}
	for _, f := range p.faults() {
		names = append(names, f.name)
	}
	return names
}

// nodes returns the indexes of the nodes that may have a pod.
func (p Part) nodes() []int {
	all := []int{0, 1, 2, 3, fifth}
	if layouts[p.layout].setup.Followers != "" {
		all = append(all, history.SentryA, history.SentryB, history.RPCNode)
	}
	return all
}

// History returns the history of the case.
func (c Case) History() history.History {
	h := c.Part.history()
	for _, i := range interruptions {
		if last := &h.Actions[len(h.Actions)-1]; i.name == c.fault {
			last.Interruption, last.At = i.kind, c.effect
		}
	}
	for _, f := range faults {
		if f.name != c.fault {
			continue
		}
		a := history.Action{Kind: f.kind, N: f.seconds, Validator: c.target, During: c.effect}
		switch { // the run is in the first cluster
		case f.kind == history.CutPair:
			a.Other = max(1, h.Setup.ClusterOf(c.target))
		case f.kind == history.CutMajority:
			a.Cluster = 1
		case f.aim == anyCluster:
			a.Cluster = h.Setup.ClusterOf(c.target)
		}
		h.Actions = append(h.Actions, a)
	}
	return h
}

// Among reports whether the case belongs to a sample of about one in n. Other cases do not affect that.
func (c Case) Among(n int) bool { return crc32.ChecksumIEEE([]byte(c.String()))%uint32(n) == 0 }

// Sample returns the fixed cases of CI, which have every layout.
func Sample() (all []Case) {
	const stride, firstEffect = 9, 6
	for i, p := range Parts() {
		if names, n := p.faultNames(), i/stride; i%stride == 0 {
			all = append(all, Case{p, names[n%len(names)], named, (firstEffect + n%3) * max(1, layouts[p.layout].setup.Clusters)})
		}
	}
	return all
}
