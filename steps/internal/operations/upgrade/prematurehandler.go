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

// staleBlockAge is how old a ready node's last block must be before its log is searched for BINARY UPDATED BEFORE
// TRIGGER. Readiness alone is not enough, because a node whose consensus has failed still responds, and may pass its
// readiness probe.
const staleBlockAge = 10 * time.Second

// observeAndCheckHandler calls Observe, and fails if a third of the voting power has stopped with BINARY UPDATED BEFORE
// TRIGGER.
func observeAndCheckHandler(ctx context.Context, session *step.Session) (*Observation, error) {
	observed, err := Observe(ctx, session)
	if err != nil {
		return observed, err
	}
	atHeight := observed.Planned.Height > 0 && (observed.Head == 0 || observed.Head >= observed.Planned.Height)
	if observed.FromExternalNode || atHeight {
		return observed, nil
	}
	validators := observed.NodeStates.Layout.ValidatorsOf(slices.Sorted(maps.Keys(observed.NodeStates.Pods())))
	name, stopped := observed.findPrematurelyStopped(ctx, validators)
	if !plan.HaveThirdOfPower(session.Network, stopped, validators) {
		return observed, nil
	}
	image := workload.NodeContainer(observed.NodeStates.ByOrdinal[stopped[0]].Pod).Image
	return observed, fault.New(fault.Chain, "the validators have stopped before the height of upgrade %q, because %s already has its handler",
		name, image).
		Because("%s logged BINARY UPDATED BEFORE TRIGGER, as does every binary with that handler",
			fault.JoinNames(observed.NodeStates.Layout.Names(stopped))).
		WithAdvice("restart the chain with a compatible binary that lacks the handler: %s; then %s; "+
			"without such a binary, start the chain again from its genesis, and run: %s",
			remedy.RecoverWith("IMAGE"), remedy.RunCommandAgain, remedy.ForgetChain())
}

// findPrematurelyStopped returns the validators that have stopped with x/upgrade's error BINARY UPDATED BEFORE TRIGGER
// although Rollcall has not upgraded them. It also returns the upgrade's name.
func (obs *Observation) findPrematurelyStopped(ctx context.Context, validators roster.Ordinals) (name string, stopped roster.Ordinals) {
	readLogs := true
	for _, ordinal := range validators {
		cause, pod := obs.stopCauseOf(ctx, ordinal), obs.NodeStates.ByOrdinal[ordinal].Pod
		node, responds := obs.Nodes[ordinal]
		stale := responds && obs.session.Now().Sub(node.BlockTime) > staleBlockAge
		if readLogs && stale && workload.IsReady(pod) {
			log, _ := workload.LogTail(ctx, obs.session.Clients, pod) // without the log there is no evidence
			cause = parseStopCause(log)
			// On a slow chain, the last block of a healthy node is often older than staleBlockAge, and reading every
			// node's log would be costly. A premature handler stops all nodes in the same way. So if a node at the
			// chain's highest block has not logged the message, skip the remaining logs.
			readLogs = cause.kind == stopBinaryTooNew || node.Height < obs.Head
		}
		if cause.kind == stopBinaryTooNew && obs.wouldReplacePod(ordinal, cause.Name) {
			name, stopped = cause.Name, append(stopped, ordinal)
		}
	}
	return name, stopped
}

// wouldReplacePod reports whether an upgrade has not started, and would replace a validator's pod.
func (obs *Observation) wouldReplacePod(ordinal int, name string) bool {
	entry, state := network.UpgradeEntry(obs.session.Network, name), obs.NodeStates.ByOrdinal[ordinal]
	switch {
	case entry == nil || network.UpgradeRecord(obs.session.Network, name) != nil:
		return false
	case entry.Image == "":
		return state.IsOutdated
	}
	return workload.NodeContainer(state.Pod).Image != entry.Image
}
