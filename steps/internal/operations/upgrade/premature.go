package upgrade

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// staleBlock is the age of a ready node's last block above which its log is read. A node whose consensus has failed
// still responds, and may pass its readiness probe.
const staleBlock = 10 * time.Second

// observeReachable is Observe for a run that waits for an upgrade's height. It fails if the validators cannot
// reach that height, because the binary from before the upgrade already has its handler.
func observeReachable(ctx context.Context, s *step.Session) (*Facts, error) {
	f, err := Observe(ctx, s)
	if err != nil {
		return f, err
	}
	atHeight := f.Planned.Height > 0 && (f.Head == 0 || f.Head >= f.Planned.Height)
	if f.Outside || atHeight {
		return f, nil
	}
	validators := f.Units.Order.ValidatorsOf(slices.Sorted(maps.Keys(f.Units.Pods())))
	name, stopped := f.stoppedBeforeTrigger(ctx, validators)
	if !plan.HoldAThird(s.Network, stopped, validators) {
		return f, nil
	}
	image := workload.NodeContainer(f.Units.Each[stopped[0]].Pod).Image
	return f, fault.New(fault.Chain, "the validators have stopped before the height of upgrade %q, because %s already has its handler",
		name, image).
		Because("%s logged BINARY UPDATED BEFORE TRIGGER, as does every binary with that handler", fault.Names(f.Units.Order.Names(stopped))).
		Hint("restart the chain with a compatible binary that lacks the handler: %s; then %s; "+
			"without such a binary, start the chain again from its genesis, and run: %s",
			remedy.RecoverWith("IMAGE"), remedy.CommandAgain, remedy.ForgetChain())
}

// stoppedBeforeTrigger returns the validators that have stopped with x/upgrade's error BINARY UPDATED BEFORE TRIGGER
// although Rollcall has not upgraded them. It also returns the upgrade's name.
func (f *Facts) stoppedBeforeTrigger(ctx context.Context, validators roster.Ordinals) (name string, stopped roster.Ordinals) {
	readLogs := true
	for _, o := range validators {
		st, pod := f.stop(ctx, o), f.Units.Each[o].Pod
		node, responds := f.Nodes[o]
		stale := responds && f.s.Now().Sub(node.BlockTime) > staleBlock
		if readLogs && stale && workload.Ready(pod) {
			log, _ := workload.LogTail(ctx, f.s.Clients, pod) // without the log there is no evidence
			st = parseStop(log)
			// On a slow chain every block is stale. All nodes would fail in the same way, so stop reading logs after
			// a node at the head lacks the message.
			readLogs = st.kind == premature || node.Height < f.Head
		}
		if st.kind == premature && f.awaitsImage(o, st.Name) {
			name, stopped = st.Name, append(stopped, o)
		}
	}
	return name, stopped
}

// awaitsImage reports whether an upgrade has not started, and would replace a validator's pod.
func (f *Facts) awaitsImage(ordinal int, name string) bool {
	entry, unit := network.UpgradeEntry(f.s.Network, name), f.Units.Each[ordinal]
	switch {
	case entry == nil || network.UpgradeRecord(f.s.Network, name) != nil:
		return false
	case entry.Image == "":
		return unit.Old
	}
	return workload.NodeContainer(unit.Pod).Image != entry.Image
}
