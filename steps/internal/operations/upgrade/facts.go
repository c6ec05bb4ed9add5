package upgrade

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Facts are what the pods and nodes show about upgrades at one moment. Unlike a census.Census, they are available on
// a halted chain whose nodes have exited.
type Facts struct {
	Units *workload.Units
	Nodes map[int]chain.Node
	// Head is the height of the most advanced synced node, and Witness is its endpoint. Head is 0
	// when no such node responds. It is a node of the network, unless Outside is true.
	Head    int64
	Witness chain.Endpoint
	// Planned is the x/upgrade plan that Witness reports. Without a Witness, it is the plan that a crashed node has
	// logged.
	Planned chain.Upgrade
	// Outside is true when Head and Planned come from one of spec.chain.witnesses, because the
	// network's nodes are down or behind.
	Outside bool

	s        *step.Session
	upgrader chain.Upgrader
	stops    map[int]stop
	failures map[int]error // why the nodes that are missing in Nodes did not respond
}

// Observe gathers the facts. A node of the network that has halted for an upgrade takes precedence over the external
// nodes in spec.chain.witnesses. Those no longer report the plan once the other validators have applied it.
func Observe(ctx context.Context, s *step.Session) (*Facts, error) {
	f, err := observeNodes(ctx, s)
	if err == nil {
		err = census.RefuseReplanned(s.Network, f.Planned, f.Head)
	}
	if err != nil {
		return f, err
	}
	halted := f.Planned.Height > 0 && (f.Head == 0 || f.Head >= f.Planned.Height)
	if halted {
		return f, nil
	}
	return f, f.consultWitnesses(ctx)
}

// consultWitnesses takes the head and the plan from the most advanced witness that reports a plan,
// if it is far ahead of the network's nodes.
func (f *Facts) consultWitnesses(ctx context.Context) error {
	all, err := f.s.AskWitnesses(ctx)
	if err != nil {
		return err
	}
	minHeight := f.s.Network.Status.Height - census.RecordedLead
	if f.Head > 0 {
		minHeight = max(minHeight, f.Head+census.Window)
	}
	all = slices.DeleteFunc(all, func(w census.Witness) bool {
		return w.Node == nil || w.Node.Height < minHeight || f.pastHaltHeight(w.Node.Height)
	})
	slices.SortStableFunc(all, func(a, b census.Witness) int { return cmp.Compare(b.Node.Height, a.Node.Height) })
	for _, w := range all {
		if planned, err := f.upgrader.PlannedUpgradeAt(ctx, w.Endpoint); err == nil {
			f.Head, f.Witness, f.Planned, f.Outside = w.Node.Height, w.Endpoint, planned, true
			break
		}
	}
	return context.Cause(ctx)
}

// pastHaltHeight reports whether a height has reached a pending halt height. A witness there does not
// show whether the other validators have halted for it, because the chain keeps no record of that.
func (f *Facts) pastHaltHeight(height int64) bool {
	planner, ok := f.upgrader.(haltPlanner)
	return ok && slices.ContainsFunc(planner.halts, func(u v1alpha1.UpgradeSpec) bool { return height >= u.HaltHeight })
}

// observeNodes gathers the facts from the network's own pods and nodes.
func observeNodes(ctx context.Context, s *step.Session) (*Facts, error) {
	if err := adapters.RefuseUnknownApplication(s.Network.Spec.Chain, "upgrade"); err != nil {
		return nil, err
	}
	upgrader, ok := Upgrader(s)
	if !ok {
		return nil, fault.New(fault.Config, "adapter %s does not report upgrade plans", s.Network.Spec.Chain.Adapter).
			Hint("if both versions can run side by side, change the pod template, then run: %s", remedy.Roll())
	}
	units, err := s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	f := &Facts{Units: units, s: s, upgrader: upgrader, stops: map[int]stop{}}
	running := slices.Sorted(maps.Keys(units.Pods()))
	f.Nodes, f.failures = s.Nodes(ctx, running)
	running = roster.WithoutFollowers(running) // a node without a validator may have another binary, or no halt height
	f.chooseWitness(ctx, running)
	for _, o := range running {
		// The nodes that still respond may be the ones that never reached the height.
		if _, responds := f.Nodes[o]; !responds && !control.Disabled("stale-witness") {
			if st := f.stop(ctx, o); st.kind == haltedFor && st.Height > f.Head+1 {
				f.Head, f.Witness = 0, ""
			}
		}
	}
	if f.Head > 0 {
		f.Planned, err = upgrader.PlannedUpgradeAt(ctx, f.Witness)
		if err == nil && f.Planned.Height == 0 {
			f.preferHalted(ctx, running)
		}
		f.preferExits(ctx, running)
		return f, err
	}
	for _, o := range running {
		if st := f.stop(ctx, o); st.kind == haltedFor && st.Height > f.Planned.Height {
			f.Planned = st.Upgrade
		}
	}
	return f, nil
}

// preferHalted takes the plan from the nodes that have halted at the head. The chosen witness may have received the
// new binary before them. It has then executed that block, and reports no plan.
func (f *Facts) preferHalted(ctx context.Context, running []int) {
	queriedImages := map[string]bool{}
	for _, o := range running {
		n, responds := f.Nodes[o]
		endpoint, image := census.Endpoint(f.s.Network, o), workload.NodeContainer(f.Units.Each[o].Pod).Image
		if endpoint == f.Witness {
			queriedImages[image] = true
		}
		var planned chain.Upgrade
		switch {
		case control.Disabled("witness-with-the-new-binary"):
		case !responds && f.stop(ctx, o).kind == haltedFor:
			planned, endpoint = f.stop(ctx, o).Upgrade, f.Witness
		case responds && n.Height == f.Head && !queriedImages[image]:
			queriedImages[image] = true
			planned, _ = f.upgrader.PlannedUpgradeAt(ctx, endpoint) // a node that fails shows no plan
		}
		if planned.Height == f.Head {
			f.Witness, f.Planned = endpoint, planned
			return
		}
	}
}

// preferExits corrects the planned height if the witness lacks the halt-height setting and has executed that block.
// Such a witness resembles a node that halts one block late. The logs of other nodes that have exited at the block
// itself show the difference.
func (f *Facts) preferExits(ctx context.Context, running []int) {
	height := haltHeightOf(f.s, f.Planned.Name)
	if height == 0 || f.Head != height || f.Planned.Height != height+1 {
		return
	}
	exited := false
	for _, o := range running {
		if _, responds := f.Nodes[o]; !responds {
			st := f.stop(ctx, o)
			exited = exited || st.kind == haltedFor && st.Height == height
		} else if f.Nodes[o].Height == height && f.haltHeight(ctx, o) == height {
			return
		}
	}
	if exited {
		f.Planned.Height = height
	}
}

// chooseWitness sets Head and Witness. Among the nodes at the head it prefers a node with a halt height, because the
// others execute that block, and then report no plan.
func (f *Facts) chooseWitness(ctx context.Context, running []int) {
	halts := false
	for _, o := range running {
		n, responds := f.Nodes[o]
		if !responds || n.CatchingUp {
			continue
		}
		if n.Height < f.Head || n.Height == f.Head && halts {
			continue
		}
		if set := f.haltHeight(ctx, o) > 0; set || n.Height > f.Head {
			f.Head, f.Witness, halts = n.Height, census.Endpoint(f.s.Network, o), set
		}
	}
}

// AppliedAt returns the height at which the witness applied an upgrade; 0 if it has not.
func (f *Facts) AppliedAt(ctx context.Context, u chain.Upgrade) (int64, error) {
	if history, ok := f.upgrader.(chain.UpgradeHistory); ok && u.Name != "" && f.Head > 0 {
		return history.AppliedUpgrade(ctx, f.Witness, u.Name)
	}
	if f.Head > u.Height {
		return u.Height, nil
	}
	return 0, nil
}

// stopKind classifies the mismatch between a node's binary and its data.
type stopKind int

const (
	unexplained stopKind = iota
	haltedFor            // the old binary has reached the upgrade's height
	outgrown             // the old binary runs on data that is already upgraded
	premature            // the new binary runs below the height
)

// stop is why a node has stopped, according to x/upgrade's messages.
type stop struct {
	kind stopKind
	chain.Upgrade
}

// parseStop finds the last of x/upgrade's messages in a log.
func parseStop(log string) stop {
	m := nodelog.Last(log, nodelog.UpgradeNeeded, nodelog.BinaryTooOld, nodelog.BinaryTooNew)
	u := chain.Upgrade{Name: m.Upgrade, Height: m.Height}
	switch {
	case m.Upgrade == "": // a truncated message is no evidence
	case m.Kind == nodelog.UpgradeNeeded && m.Height > 0:
		return stop{haltedFor, u}
	case m.Kind == nodelog.BinaryTooOld:
		return stop{outgrown, u}
	case m.Kind == nodelog.BinaryTooNew:
		return stop{premature, u}
	}
	return stop{}
}

// stop returns why a validator's node does not run, from its termination message or its log.
func (f *Facts) stop(ctx context.Context, ordinal int) stop {
	if st, ok := f.stops[ordinal]; ok {
		return st
	}
	var st stop
	pod := f.Units.Each[ordinal].Pod
	_, responds := f.Nodes[ordinal]
	exit := workload.LastExit(pod)
	if exit != nil && !responds {
		st = f.explain(exit.Message)
	}
	// A node whose consensus has failed keeps running, and is not ready.
	exited := exit != nil && !responds
	unready := responds && !workload.Ready(pod)
	if st.kind == unexplained && pod != nil && (exited || unready) {
		log, _ := workload.LogTail(ctx, f.s.Clients, pod) // without the log there is no evidence
		st = f.explain(log)
	}
	f.stops[ordinal] = st
	return st
}

// halted reports whether there is evidence that a validator's node needs the binary of an upgrade.
func (f *Facts) halted(ctx context.Context, ordinal int, u chain.Upgrade) bool {
	n, responds := f.Nodes[ordinal]
	if control.Disabled("upgrade-evidence") {
		return n.Height == u.Height || !responds && workload.Trouble(f.Units.Each[ordinal].Pod) != ""
	}
	if entry := network.UpgradeEntry(f.s.Network, u.Name); entry != nil && entry.HaltHeight > 0 && u.Height > entry.HaltHeight {
		return f.haltedLate(ctx, ordinal, u)
	}
	if responds && n.Height == u.Height {
		// A node that only passes through the height has no such plan in its state.
		own, err := f.upgrader.PlannedUpgradeAt(ctx, census.Endpoint(f.s.Network, ordinal))
		if err == nil && own.Height == u.Height && sameName(own, u) {
			return true
		}
	}
	st := f.stop(ctx, ordinal)
	haltedAtHeight := st.kind == haltedFor && st.Height == u.Height
	return sameName(st.Upgrade, u) && (st.kind == outgrown || haltedAtHeight)
}

// early reports whether a validator's node has the binary of an upgrade that it has not reached.
func (f *Facts) early(ctx context.Context, ordinal int, u chain.Upgrade) bool {
	st := f.stop(ctx, ordinal)
	return st.kind == premature && sameName(st.Upgrade, u)
}

// sameName reports whether found has the name of u. An upgrade u without a name matches any name.
func sameName(found, u chain.Upgrade) bool { return u.Name == "" || found.Name == u.Name }
