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

// This file detects that the validators run a binary which already has the handler of a planned upgrade. x/upgrade then
// stops them with "BINARY UPDATED BEFORE TRIGGER", and the chain never reaches the upgrade's height.

// staleBlockAge is how old a ready node's last block must be before its log is searched for that error. Readiness alone
// is not enough, because a node whose consensus has failed still responds, and may pass its readiness probe.
const staleBlock = 10 * time.Second

// observeAndCheckHandler calls Observe, and fails if a third of the voting power has stopped with that error.
func observeReachable(ctx context.Context, session *step.Session) (*Facts, error) {
	observed, err := Observe(ctx, session)
	if err != nil {
		return observed, err
	}
	atHeight := observed.Planned.Height > 0 && (observed.Head == 0 || observed.Head >= observed.Planned.Height)
	if observed.Outside || atHeight {
		return observed, nil
	}
	validators := observed.Units.Order.ValidatorsOf(slices.Sorted(maps.Keys(observed.Units.Pods())))
	name, stopped := observed.stoppedBeforeTrigger(ctx, validators)
	if !plan.HoldAThird(session.Network, stopped, validators) {
		return observed, nil
	}
	image := workload.NodeContainer(observed.Units.Each[stopped[0]].Pod).Image
	return observed, fault.New(fault.Chain, "the validators have stopped before the height of upgrade %q, because %s already has its handler",
		name, image).
		Because("%s logged BINARY UPDATED BEFORE TRIGGER, as does every binary with that handler",
			fault.Names(observed.Units.Order.Names(stopped))).
		Hint("restart the chain with a compatible binary that lacks the handler: %s; then %s; "+
			"without such a binary, start the chain again from its genesis, and run: %s",
			remedy.RecoverWith("IMAGE"), remedy.CommandAgain, remedy.ForgetChain())
}

// findPrematurelyStopped returns the validators that have stopped with x/upgrade's error BINARY UPDATED BEFORE TRIGGER
// although Rollcall has not upgraded them. It also returns the upgrade's name.
func (obs *Facts) stoppedBeforeTrigger(ctx context.Context, validators roster.Ordinals) (name string, stopped roster.Ordinals) {
	readLogs := true
	for _, ordinal := range validators {
		cause, pod := obs.stop(ctx, ordinal), obs.Units.Each[ordinal].Pod
		node, responds := obs.Nodes[ordinal]
		stale := responds && obs.s.Now().Sub(node.BlockTime) > staleBlock
		if readLogs && stale && workload.Ready(pod) {
			log, _ := workload.LogTail(ctx, obs.s.Clients, pod) // without the log there is no evidence
			cause = parseStop(log)
			// On a slow chain every block is stale, and reading all logs would be costly. All nodes would fail in the
			// same way, so stop reading as soon as the log of a node at the head lacks the message.
			readLogs = cause.kind == premature || node.Height < obs.Head
		}
		if cause.kind == premature && obs.awaitsImage(ordinal, cause.Name) {
			name, stopped = cause.Name, append(stopped, ordinal)
		}
	}
	return name, stopped
}

// wouldReplacePod reports whether an upgrade has not started, and would replace a validator's pod.
func (obs *Facts) awaitsImage(ordinal int, name string) bool {
	entry, unit := network.UpgradeEntry(obs.s.Network, name), obs.Units.Each[ordinal]
	switch {
	case entry == nil || network.UpgradeRecord(obs.s.Network, name) != nil:
		return false
	case entry.Image == "":
		return unit.Old
	}
	return workload.NodeContainer(unit.Pod).Image != entry.Image
}
