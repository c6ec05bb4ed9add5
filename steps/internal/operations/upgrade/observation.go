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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// This file finds out from the chain nodes' RPC responses and logs which upgrade the chain plans, and which nodes have
// halted for it.

// Observation is what the pods and the chain nodes show about upgrades at one moment. It needs no working node, so it
// is also available on a halted chain whose nodes have exited.
type Observation struct {
	NodeStates *workload.NodeStates
	Nodes      map[int]chain.Node
	// Head is the height of the most advanced synced node, and HeadEndpoint is that node's address. Head is 0 if no
	// synced node responds.
	Head         int64
	HeadEndpoint chain.Endpoint
	// Planned is the x/upgrade plan that HeadEndpoint reports. If no synced node responds, it is the plan that a
	// crashed node has logged.
	Planned chain.Upgrade
	// FromExternalNode is true if Head and Planned come from a node outside the network (a witness, which the user lists
	// in spec.chain.witnesses to confirm the chain's state), because
	// the network's own nodes are down or behind.
	FromExternalNode bool

	session     *step.Session
	planSource  chain.UpgradePlanReporter
	stopCauses  map[int]stopCause // caches stopCauseOf, by ordinal
	queryErrors map[int]error     // why the nodes that are missing in Nodes did not respond
}

// Observe returns the current Observation. It may consult the external nodes in spec.chain.witnesses, but not if one of
// the network's own nodes has halted for an upgrade. The rest of the chain may have applied that upgrade already, and
// an external node would then report no plan, although the halted node still needs the new binary.
func Observe(ctx context.Context, session *step.Session) (*Observation, error) {
	observed, err := observeNodes(ctx, session)
	if err == nil {
		err = census.CheckUpgradeNotReplanned(session.Network, observed.Planned, observed.Head)
	}
	if err != nil {
		return observed, err
	}
	halted := observed.Planned.Height > 0 && (observed.Head == 0 || observed.Head >= observed.Planned.Height)
	if halted {
		return observed, nil
	}
	return observed, observed.consultExternalNodes(ctx)
}

// knownHeight returns a height that the chain has reached. Without a Head, the plan is from the log of a node that has
// halted for it, and so has executed the block before it.
func (obs *Observation) knownHeight() int64 { return cmp.Or(obs.Head, max(0, obs.Planned.Height-1)) }

// showsCancellation reports whether an observation without the expected plan proves that the chain has dropped that plan.
// A cancellation comes in a new block, whereas a node that stays at previousHead may have been cut off since before the plan.
func (obs *Observation) showsCancellation(previousHead int64) bool {
	return obs.Planned.Height > 0 || previousHead > 0 && obs.Head > previousHead
}

// consultExternalNodes takes Head and Planned from the most advanced external node that answers the query for the plan,
// if that node is far ahead of the network's nodes.
func (obs *Observation) consultExternalNodes(ctx context.Context) error {
	externalNodes, err := obs.session.QueryWitnesses(ctx)
	if err != nil {
		return err
	}
	minHeight := obs.session.Network.Status.Height - census.MaxRecordedHeightLead
	if obs.Head > 0 {
		minHeight = max(minHeight, obs.Head+census.CommitWindow)
	}
	externalNodes = slices.DeleteFunc(externalNodes, func(external census.Witness) bool {
		return external.Node == nil || external.Node.Height < minHeight || obs.isPastHaltHeight(external.Node.Height)
	})
	slices.SortStableFunc(externalNodes, func(a, b census.Witness) int { return cmp.Compare(b.Node.Height, a.Node.Height) })
	for _, external := range externalNodes {
		if planned, err := obs.planSource.PlannedUpgradeAt(ctx, external.Endpoint); err == nil {
			obs.Head, obs.HeadEndpoint, obs.Planned, obs.FromExternalNode = external.Node.Height, external.Endpoint, planned, true
			break
		}
	}
	return context.Cause(ctx)
}

// isPastHaltHeight reports whether a height is at or above a pending halt height. An external node at such a height
// does not show whether the other validators have halted, because the chain keeps no record of a halt height.
func (obs *Observation) isPastHaltHeight(height int64) bool {
	planSource, ok := obs.planSource.(haltheight.Source)
	return ok && slices.ContainsFunc(planSource.Entries, func(entry v1alpha1.UpgradeSpec) bool { return height >= entry.HaltHeight })
}

// observeNodes builds an Observation from the network's own pods and nodes.
func observeNodes(ctx context.Context, session *step.Session) (*Observation, error) {
	if err := adapters.RequireKnownApplication(session.Network.Spec.Chain, "upgrade"); err != nil {
		return nil, err
	}
	upgrader, ok := haltheight.PlanSource(session)
	if !ok {
		return nil, fault.New(fault.Config, "adapter %s does not report upgrade plans", session.Network.Spec.Chain.Adapter).
			WithAdvice("if both versions can run side by side, change the pod template, then run: %s", remedy.RollOutdated())
	}
	states, err := session.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	observed := &Observation{NodeStates: states, session: session, planSource: upgrader, stopCauses: map[int]stopCause{}}
	running := slices.Sorted(maps.Keys(states.Pods()))
	observed.Nodes, observed.queryErrors = session.QueryNodeStatus(ctx, running)
	running = roster.WithoutFollowers(running) // a node without a validator may have another binary, or no halt height
	observed.chooseHeadNode(ctx, running)
	for _, ordinal := range running {
		// If a crashed node has logged a halt for an upgrade above Head, the responding nodes are lagging, and may not
		// know the plan. Ignore their view, so that the plan is taken from the logs below.
		if _, responds := observed.Nodes[ordinal]; !responds && !guardswitch.DisabledByTest("stale-witness") {
			if cause := observed.stopCauseOf(ctx, ordinal); cause.kind == stopUpgradeNeeded && cause.Height > observed.Head+1 {
				observed.Head, observed.HeadEndpoint = 0, ""
			}
		}
	}
	if observed.Head > 0 {
		observed.Planned, err = upgrader.PlannedUpgradeAt(ctx, observed.HeadEndpoint)
		if err == nil && observed.Planned.Height == 0 {
			observed.takePlanFromHaltedNodes(ctx, running)
		}
		observed.correctHeightFromExits(ctx, running)
		return observed, err
	}
	for _, ordinal := range running {
		if cause := observed.stopCauseOf(ctx, ordinal); cause.kind == stopUpgradeNeeded && cause.Height > observed.Planned.Height {
			observed.Planned = cause.Upgrade
		}
	}
	return observed, nil
}

// takePlanFromHaltedNodes asks the other nodes at the head for the plan. The node at HeadEndpoint may have received the
// new binary before the others. It has then executed the upgrade's block, and reports no plan.
func (obs *Observation) takePlanFromHaltedNodes(ctx context.Context, running []int) {
	queriedImages := map[string]bool{}
	for _, ordinal := range running {
		node, responds := obs.Nodes[ordinal]
		endpoint, image := census.Endpoint(obs.session.Network, ordinal), workload.NodeContainer(obs.NodeStates.ByOrdinal[ordinal].Pod).Image
		if endpoint == obs.HeadEndpoint {
			queriedImages[image] = true
		}
		var planned chain.Upgrade
		switch {
		case guardswitch.DisabledByTest("witness-with-the-new-binary"):
		case !responds && obs.stopCauseOf(ctx, ordinal).kind == stopUpgradeNeeded:
			planned, endpoint = obs.stopCauseOf(ctx, ordinal).Upgrade, obs.HeadEndpoint
		case responds && node.Height == obs.Head && !queriedImages[image]:
			queriedImages[image] = true
			planned, _ = obs.planSource.PlannedUpgradeAt(ctx, endpoint) // a failed query counts as no plan
		}
		if planned.Height == obs.Head {
			obs.HeadEndpoint, obs.Planned = endpoint, planned
			return
		}
	}
}

// correctHeightFromExits corrects a planned height that is one block too high.
//
// Suppose that the halt height is 100, and that the head node has executed block 100. The nodes of Cosmos SDK 0.50.0 to
// 0.50.9 do that, because they halt one block late, so the planned height has become 101. But the head node may simply
// lack the halt-height setting. If it does, and another node has exited at height 100, this chain does not halt late.
// The planned height is then set back to 100.
func (obs *Observation) correctHeightFromExits(ctx context.Context, running []int) {
	height := haltheight.OfUpgrade(obs.session, obs.Planned.Name)
	if height == 0 || obs.Head != height || obs.Planned.Height != height+1 {
		return
	}
	exitedAtHeight := false
	for _, ordinal := range running {
		if _, responds := obs.Nodes[ordinal]; !responds {
			cause := obs.stopCauseOf(ctx, ordinal)
			exitedAtHeight = exitedAtHeight || cause.kind == stopUpgradeNeeded && cause.Height == height
		} else if obs.Nodes[ordinal].Height == height && obs.effectiveHaltHeight(ctx, ordinal) == height {
			return
		}
	}
	if exitedAtHeight {
		obs.Planned.Height = height
	}
}

// chooseHeadNode sets Head and HeadEndpoint. Among the nodes at the same height, it prefers a node that has the
// halt-height setting. A node without the setting executes the block at the halt height, and then no longer reports the
// upgrade as planned.
func (obs *Observation) chooseHeadNode(ctx context.Context, running []int) {
	chosenHasHaltHeight := false
	for _, ordinal := range running {
		node, responds := obs.Nodes[ordinal]
		if !responds || node.CatchingUp {
			continue
		}
		if node.Height < obs.Head || node.Height == obs.Head && chosenHasHaltHeight {
			continue
		}
		if hasHaltHeight := obs.effectiveHaltHeight(ctx, ordinal) > 0; hasHaltHeight || node.Height > obs.Head {
			obs.Head, obs.HeadEndpoint, chosenHasHaltHeight = node.Height, census.Endpoint(obs.session.Network, ordinal), hasHaltHeight
		}
	}
}

// AppliedAt returns the height at which the head node applied an upgrade, or 0 if it has not.
func (obs *Observation) AppliedAt(ctx context.Context, upgrade chain.Upgrade) (int64, error) {
	if history, ok := obs.planSource.(chain.UpgradeHistory); ok && upgrade.Name != "" && obs.Head > 0 {
		return history.AppliedUpgrade(ctx, obs.HeadEndpoint, upgrade.Name)
	}
	if obs.Head > upgrade.Height {
		return upgrade.Height, nil
	}
	return 0, nil
}

// stopKind classifies the mismatch between a node's binary and its data.
type stopKind int

const (
	stopUnexplained   stopKind = iota // the log has none of x/upgrade's messages
	stopUpgradeNeeded                 // the old binary has reached the upgrade's height
	stopBinaryTooOld                  // the old binary runs on data that is already upgraded
	stopBinaryTooNew                  // the new binary runs below the height
)

// stopCause is why a node has stopped, according to x/upgrade's log messages.
type stopCause struct {
	kind stopKind
	chain.Upgrade
}

// parseStopCause finds the last of x/upgrade's messages in a log.
func parseStopCause(log string) stopCause {
	message := nodelog.LastMessage(log, nodelog.UpgradeNeeded, nodelog.BinaryTooOld, nodelog.BinaryTooNew)
	upgrade := chain.Upgrade{Name: message.Upgrade, Height: message.Height}
	switch {
	case message.Upgrade == "": // a truncated message is no evidence
	case message.Kind == nodelog.UpgradeNeeded && message.Height > 0:
		return stopCause{stopUpgradeNeeded, upgrade}
	case message.Kind == nodelog.BinaryTooOld:
		return stopCause{stopBinaryTooOld, upgrade}
	case message.Kind == nodelog.BinaryTooNew:
		return stopCause{stopBinaryTooNew, upgrade}
	}
	return stopCause{}
}

// stopCauseOf returns why a chain node has stopped, from its termination message or its log.
func (obs *Observation) stopCauseOf(ctx context.Context, ordinal int) stopCause {
	if cause, ok := obs.stopCauses[ordinal]; ok {
		return cause
	}
	var cause stopCause
	pod := obs.NodeStates.ByOrdinal[ordinal].Pod
	_, responds := obs.Nodes[ordinal]
	exit := workload.LastExit(pod)
	if exit != nil && !responds {
		cause = obs.findStopCauseInLog(exit.Message)
	}
	// A node whose consensus has failed keeps running, and is not ready.
	exited := exit != nil && !responds
	unready := responds && !workload.IsReady(pod)
	if cause.kind == stopUnexplained && pod != nil && (exited || unready) {
		log, _ := workload.LogTail(ctx, obs.session.Clients, pod) // without the log there is no evidence
		cause = obs.findStopCauseInLog(log)
	}
	obs.stopCauses[ordinal] = cause
	return cause
}

// hasHaltedFor reports whether there is evidence that a chain node needs the binary of an upgrade.
func (obs *Observation) hasHaltedFor(ctx context.Context, ordinal int, upgrade chain.Upgrade) bool {
	node, responds := obs.Nodes[ordinal]
	// Being at the height is no evidence, because a node may be passing through it. A crash is no evidence either,
	// because it may have another cause. Only a test that disables this safety check accepts these two signs.
	if guardswitch.DisabledByTest("upgrade-evidence") {
		return node.Height == upgrade.Height || !responds && workload.StartupProblem(obs.NodeStates.ByOrdinal[ordinal].Pod) != ""
	}
	if entry := network.UpgradeEntry(obs.session.Network, upgrade.Name); entry != nil && entry.HaltHeight > 0 && upgrade.Height > entry.HaltHeight {
		return obs.hasHaltedOneBlockLate(ctx, ordinal, upgrade)
	}
	if responds && node.Height == upgrade.Height {
		// A node that has halted still has the plan in its state. A node that is only passing through the height does
		// not.
		nodePlan, err := obs.planSource.PlannedUpgradeAt(ctx, census.Endpoint(obs.session.Network, ordinal))
		if err == nil && nodePlan.Height == upgrade.Height && matchesName(nodePlan, upgrade) {
			return true
		}
	}
	cause := obs.stopCauseOf(ctx, ordinal)
	haltedAtHeight := cause.kind == stopUpgradeNeeded && cause.Height == upgrade.Height
	return matchesName(cause.Upgrade, upgrade) && (cause.kind == stopBinaryTooOld || haltedAtHeight)
}

// hasBinaryTooEarly reports whether a chain node has the binary of an upgrade that it has not reached.
func (obs *Observation) hasBinaryTooEarly(ctx context.Context, ordinal int, upgrade chain.Upgrade) bool {
	cause := obs.stopCauseOf(ctx, ordinal)
	return cause.kind == stopBinaryTooNew && matchesName(cause.Upgrade, upgrade)
}

// matchesName reports whether found has the name of expected. If expected has no name, every name matches.
func matchesName(found, expected chain.Upgrade) bool {
	return expected.Name == "" || found.Name == expected.Name
}
