package census

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// nodeReport is what a diagnosis knows about one validator.
type nodeReport struct {
	name       string
	power      int64
	pod        *corev1.Pod
	node       *chain.Node // nil if it does not respond
	inspection chain.Inspection
	divergence string
	planned    chain.Upgrade // in the state of a node that has not executed its last block
	log        string        // its end, and the last termination message
}

// Diagnose finds the likely cause of a halt. Unlike a census it needs no synced node and no Secret.
// It does not check that the chain is halted.
func (t *Taker) Diagnose(ctx context.Context) (*Diagnosis, error) {
	units, err := t.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	pods := units.Pods()
	running := workload.Wanted(slices.Sorted(maps.Keys(pods))).Without(Elsewhere(t.Network))
	nodes, _ := t.Nodes(ctx, running) // a node that does not respond is a finding
	power, total := t.votingPower(ctx, nodes)
	inspected := t.inspect(ctx, slices.Sorted(maps.Keys(nodes)))
	diverged := t.divergences(ctx, nodes, inspected, power)
	ordinals := running.And(slices.Collect(maps.Keys(power)))
	found, _ := askEach(ordinals, func(o int) (nodeReport, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		r := nodeReport{name: units.Order.Name(o), power: power[o], pod: pods[o], inspection: inspected[o], divergence: diverged[o]}
		if n, responds := nodes[o]; responds {
			r.node = &n
		} else if exit := workload.LastExit(r.pod); exit != nil {
			r.log = exit.Message + "\n"
		}
		if upgrader, ok := t.Adapter.(chain.Upgrader); ok && r.unexecuted() {
			r.planned, _ = upgrader.PlannedUpgradeAt(ctx, t.endpoint(o)) // the log may name the upgrade too
		}
		if r.pod != nil && (!workload.Ready(r.pod) || r.unexecuted()) {
			tail, _ := workload.LogTail(ctx, t.Clients, r.pod) // without the permission the cause is less specific
			r.log += tail
		}
		return r, nil
	})
	var reports []nodeReport
	for _, o := range ordinals {
		reports = append(reports, found[o])
	}
	return diagnose(reports, total), nil
}

// unexecuted reports whether the node has a block that its application has not committed.
func (r nodeReport) unexecuted() bool {
	return r.node != nil && r.inspection.Height > 0 && r.inspection.Height < r.node.Height
}

// votingPower returns the power of this network's members, and that of the whole set. If no node
// reports the set, both come from the roster.
func (t *Taker) votingPower(ctx context.Context, nodes map[int]chain.Node) (power map[int]int64, total int64) {
	var set chain.Set
	if len(nodes) > 0 {
		highest := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int { return cmp.Compare(nodes[a].Height, nodes[b].Height) })
		set, _ = t.Adapter.Set(ctx, t.endpoint(highest), nodes[highest].Height)
	}
	power, total = map[int]int64{}, set.Power()
	for _, e := range t.Network.Status.Roster {
		m, _ := set.Find(e.Address)
		if len(set.Members) == 0 {
			m.Power, total = e.Power, total+e.Power
		}
		if m.Power > 0 && chain.Status(e.State) != chain.Moved {
			power[int(e.Ordinal)] = m.Power
		}
	}
	return power, total
}
