package census

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// nodeReport is the data on one node from which a halt is diagnosed.
type nodeReport struct {
	ordinal    int
	name       string
	power      int64
	pod        *corev1.Pod
	unknown    bool        // its cluster cannot be read
	node       *chain.Node // nil if it does not respond
	inspection chain.Inspection
	divergence string
	planned    chain.Upgrade // in the state of a node that has not executed its last block
	starting   bool          // its process runs without RPC, and shows no sign of failing
	leftover   bool          // its data is from a previous history of the chain
	keyless    bool          // a key handover has removed its key, and needs blocks to continue
	wrongKey   string        // why its Secret keeps it from signing
	log        string        // the tail of the log, and the last termination message
}

// survey is the state of all nodes.
type survey struct {
	units    *workload.Units
	ordinals roster.Ordinals // of the nodes in reports
	reports  []nodeReport
	total    int64 // voting power of the consensus set
	// leftoversAhead are nodes that run on data from before a chain reset, with blocks above the current height.
	leftoversAhead roster.Ordinals
}

// Diagnose finds the likely cause of a halt. Unlike Take, it needs no synced node and no Secret. It does not check
// that the chain is halted.
func (t *Taker) Diagnose(ctx context.Context) (*Diagnosis, error) {
	s, err := t.survey(ctx)
	if err != nil {
		return nil, err
	}
	d := diagnose(s.reports, s.total)
	t.addFailures(ctx, d, s.reports)
	for _, r := range s.reports {
		if r.inspection.Stuck && r.power > 0 && r.pod != nil {
			d.Stuck = append(d.Stuck, r.pod.UID)
		}
	}
	d.adaptRemedy(t.Network, s.units.Order, roster.WithoutFollowers(s.ordinals), s.reports)
	t.addPeers(ctx, d, s)
	if len(s.leftoversAhead) > 0 {
		d.blameLeftovers(s.units, s.leftoversAhead)
	}
	if nodes := s.units.Unknown(); len(nodes) > 0 && !d.Command.Is(remedy.Upgrade()) { // any other command would stop
		d.Remedy, d.Command = remedy.Text("restore access to cluster "+s.units.Each[nodes[0]].Cluster+", whose validators may still be signing, then run doctor again"), remedy.Command{}
	}
	return d, nil
}

func (t *Taker) survey(ctx context.Context) (*survey, error) {
	units, err := t.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	pods := units.Pods()
	running := roster.Ordinals(slices.Sorted(maps.Keys(pods))).Without(Elsewhere(t.Network))
	nodes, _ := t.Nodes(ctx, running)   // a node that does not respond is a finding
	witnesses, _ := t.AskWitnesses(ctx) // a census reports a witness of another chain
	current, leftovers, ahead := t.setLeftoversAside(ctx, nodes, len(running))
	power, total := t.votingPower(ctx, current, witnesses)
	inspected := t.inspect(ctx, slices.Sorted(maps.Keys(nodes)))
	diverged := t.divergences(ctx, t.references(current, witnesses), inspected, power)
	ordinals := running.And(slices.Collect(maps.Keys(power))).And(units.Order.Followers())
	recorded := map[int]v1alpha1.RosterEntry{}
	for _, e := range t.Network.Status.Roster {
		recorded[int(e.Ordinal)] = e
	}
	reports := concurrent.Map(ordinals, parallel, func(o int) nodeReport {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		r := nodeReport{
			ordinal:    o,
			name:       units.Order.Name(o),
			power:      power[o],
			pod:        pods[o],
			unknown:    units.Each[o].Unknown != nil,
			inspection: inspected[o],
			divergence: diverged[o],
		}
		r.keyless, r.leftover = recorded[o].Transition.AwaitsRelease(), leftovers.Has(o)
		if n, responds := nodes[o]; responds {
			r.node = &n
		}
		if !r.mayRunKey(recorded[o].Address) {
			r.wrongKey = keyMismatch(recorded[o])
		}
		if upgrader, ok := t.Adapter.(chain.Upgrader); ok && r.unexecuted() {
			r.planned, _ = upgrader.PlannedUpgradeAt(ctx, t.endpoint(o)) // the log may name the upgrade too
		}
		var tail string
		if r.pod != nil &&
			(!workload.Ready(r.pod) || r.node == nil || r.unexecuted()) {
			tail, _ = workload.LogTail(ctx, t.Clients, r.pod) // without the permission the cause is less specific
		}
		r.readLogs(tail, time.Now())
		return r
	})
	return &survey{units: units, ordinals: ordinals, reports: reports, total: total, leftoversAhead: ahead}, nil
}

// mayRunKey reports whether a node may still have a key that it loaded before an edit of its Secret.
func (r nodeReport) mayRunKey(address string) bool {
	if r.node != nil {
		return r.node.Runs(address)
	}
	return workload.Ready(r.pod)
}

// startMargin is how much longer than its predecessor a container must run to count as starting.
const startMargin = 30 * time.Second

// readLogs sets log and starting from the pod's status and the end of the node's log.
func (r *nodeReport) readLogs(tail string, now time.Time) {
	r.log = tail
	if r.node != nil {
		return
	}
	// Cosmovisor starts the new binary in the same container, so the log still has the halt.
	var migrating bool
	r.log, migrating = nodelog.SinceMigration(tail)
	since, runs := runningSince(r.pod)
	exit := workload.LastExit(r.pod)
	r.starting = runs
	if exit == nil {
		return
	}
	// A container in a crash loop also runs for a while, but not much longer than in its previous attempt.
	outlasts := now.Sub(since) > exit.FinishedAt.Sub(exit.StartedAt.Time)+startMargin
	r.starting = runs &&
		(outlasts || migrating && missedUpgrade(exit.Message) != "")
	if !r.starting {
		r.log = exit.Message + "\n" + r.log
	}
}

// runningSince returns when a pod's node container started, and whether it is known to run.
func runningSince(p *corev1.Pod) (time.Time, bool) {
	if p == nil || p.DeletionTimestamp != nil || workload.NodeLost(p) {
		return time.Time{}, false
	}
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == workload.NodeContainer(p).Name && c.State.Running != nil {
			return c.State.Running.StartedAt.Time, true
		}
	}
	return time.Time{}, false
}

// unexecuted reports whether the node has a block that its application has not committed.
func (r nodeReport) unexecuted() bool {
	return r.node != nil && r.inspection.Height > 0 && r.inspection.Height < r.node.Height
}

// votingPower returns the power of this network's validators by ordinal, and the power of the whole set. If no
// node reports the set, both come from status.roster.
func (t *Taker) votingPower(ctx context.Context, nodes map[int]chain.Node, witnesses []Witness) (power map[int]int64, total int64) {
	var set chain.Set
	if len(nodes) > 0 {
		highest := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int {
			return cmp.Compare(nodes[a].Height, nodes[b].Height)
		})
		set, _ = t.Adapter.Set(ctx, t.endpoint(highest), nodes[highest].Height)
	}
	for _, w := range witnesses {
		if len(set.Members) == 0 && w.Node != nil {
			set, _ = t.Adapter.Set(ctx, w.Endpoint, w.Node.Height)
		}
	}
	power, total = map[int]int64{}, set.Power()
	order := roster.OrderOf(t.Network)
	for _, e := range t.Network.Status.Roster {
		m, _ := set.Find(e.Address)
		if len(set.Members) == 0 {
			m.Power, total = e.Power, total+e.Power
		}
		if m.Power > 0 && chain.Status(e.State) != chain.Moved {
			own := order.NodesOf(roster.Ordinals{int(e.Ordinal)}) // the power is with the most advanced node
			power[slices.MaxFunc(own, func(a, b int) int { return cmp.Compare(nodes[a].Height, nodes[b].Height) })] = m.Power
		}
	}
	return power, total
}
