package census

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file detects a chain reset: the chain was started again from genesis, or rolled back, and has a different
// history of blocks. It compares the nodes' blocks with what the ValidatorNetwork's status has recorded.

// ErrReset is wrapped by the error for a chain whose history contradicts the network's status.
var ErrReset = errors.New("the chain was restarted with the same chain ID, or rolled back")

// ResetError is the error for a chain that is far below the height in the network's status.
func ResetError(vnet *v1alpha1.ValidatorNetwork, height int64) error {
	return resetError(vnet, describeBelowRecorded(vnet, height))
}

func resetError(vnet *v1alpha1.ValidatorNetwork, evidence string) error {
	return fault.New(fault.Refused, "chain %s %s: %w", vnet.Spec.Chain.ChainID, evidence, ErrReset).
		WithAdvice("if this is intended, run: %s", ClearStatusCommand(vnet))
}

// ClearStatusCommand returns the command that clears the status after a reset with the same chain ID. The command
// forget-chain works only with CometBFT nodes. For other kinds of chain, the status records no upgrades, so a kubectl
// patch is enough.
func ClearStatusCommand(vnet *v1alpha1.ValidatorNetwork) remedy.Command {
	if adapters.UsesCometBFT(vnet.Spec.Chain.Adapter) {
		return remedy.ForgetChain()
	}
	return remedy.Kubectl(`patch validatornetwork %s --subresource=status --type=merge -p '{"status":{"height":null,"roster":null}}'`, vnet.Name).
		InNamespace(vnet.Namespace)
}

// RecordedHeight is the highest block that the chain has reached according to the status; 0 if none is recorded.
func RecordedHeight(vnet *v1alpha1.ValidatorNetwork) int64 {
	height := vnet.Status.Height
	for _, u := range vnet.Status.Upgrades {
		if u.Applied {
			height = max(height, u.Height)
		}
	}
	return height
}

func describeBelowRecorded(vnet *v1alpha1.ValidatorNetwork, height int64) string {
	return fmt.Sprintf("is at height %d, but the ValidatorNetwork's status records height %d", height, RecordedHeight(vnet))
}

// BlockToRecord returns the block to store in the status, so that a later reset can be detected; nil if the chain is
// too young. It avoids the newest block, which a recovery from a halt may produce again. It also avoids the first
// block, which has the genesis time in every history.
func (c *Census) BlockToRecord() *v1alpha1.BlockStatus {
	if len(c.Commits) < 3 || c.Commits[1].Time.IsZero() {
		return nil
	}
	return &v1alpha1.BlockStatus{Height: c.Commits[1].Height, Time: c.Commits[1].Time.UTC().Format(time.RFC3339Nano)}
}

// recordedBlock returns status.block. A block above status.height counts as not recorded, so a user who clears
// status.height need not clear status.block too.
func recordedBlock(vnet *v1alpha1.ValidatorNetwork) (_ chain.Commit, recorded bool) {
	stored := vnet.Status.Block
	if stored == nil || stored.Height > vnet.Status.Height {
		return chain.Commit{}, false
	}
	blockTime, err := time.Parse(time.RFC3339Nano, stored.Time)
	return chain.Commit{Height: stored.Height, Time: blockTime}, err == nil
}

// checkChainHistory detects a reset after which the new chain has already passed the recorded height.
//
// It usually makes no request. A reset requires a restart of all nodes. So if any node was started before the time of
// the recorded block (status.block), and still runs, no reset has happened after that block.
func (col *Collector) checkChainHistory(ctx context.Context, census *Census) error {
	syncedNodes := roster.WithoutFollowers(census.SyncedNodes())
	if len(syncedNodes) == 0 {
		return nil
	}
	validator, evidence := census.Get(syncedNodes[0]), ""
	block, _ := recordedBlock(col.Network)
	startedBeforeBlock := func(ordinal int) bool {
		startedAt := workload.StartedAt(census.Get(ordinal).Pod)
		return !startedAt.IsZero() && startedAt.Before(block.Time)
	}
	if !slices.ContainsFunc(syncedNodes, startedBeforeBlock) {
		evidence = col.describeBlockMismatch(ctx, col.endpoint(validator.Ordinal), *validator.Node, census.Commits)
	}
	for _, upgrade := range col.Network.Status.Upgrades {
		// A node that runs an image from before a recorded upgrade suggests a reset, so ask whether it has applied the
		// upgrade.
		if evidence == "" && slices.Contains(upgrade.PreviousImages, workload.NodeContainer(validator.Pod).Image) {
			evidence = col.describeMissingUpgrade(ctx, col.endpoint(validator.Ordinal), *validator.Node, upgrade)
		}
	}
	if evidence == "" {
		return nil
	}
	if !mostNodesRespond(census) {
		return fault.New(fault.Transient, "the node of %s %s, and too few other nodes respond", census.DisplayName(validator.Ordinal), evidence).
			WithAdvice("check the validators' nodes: %s", remedy.Doctor())
	}
	return resetError(col.Network, evidence)
}

// describeBlockMismatch describes how a node's blocks contradict status.block. It is empty if they do not, or if
// the query fails.
func (col *Collector) describeBlockMismatch(ctx context.Context, endpoint chain.Endpoint, node chain.Node, knownCommits []chain.Commit) string {
	block, recorded := recordedBlock(col.Network)
	if !recorded || node.Earliest > block.Height || node.Height == 0 {
		return ""
	}
	// Within one history, block times increase with the height. So if the node's last block is not higher than the
	// recorded block, but has a later time, the histories differ. If the node is past the recorded height, compare the
	// time of its block at that height instead.
	differs := node.BlockTime.After(block.Time)
	if node.Height > block.Height {
		if len(knownCommits) == 0 || knownCommits[0].Height > block.Height {
			knownCommits, _ = col.Adapter.Commits(ctx, endpoint, block.Height, block.Height)
		}
		differs = slices.ContainsFunc(knownCommits, func(k chain.Commit) bool { return k.Height == block.Height && !k.Time.Equal(block.Time) })
	}
	if !differs {
		return ""
	}
	return fmt.Sprintf("lacks the block %d that the ValidatorNetwork's status records", block.Height)
}

// isAppliedOnChain reports whether x/upgrade should list an upgrade as applied. It does not list upgrades that were
// skipped, or that took place without a governance vote.
func isAppliedOnChain(upgrade v1alpha1.UpgradeStatus) bool {
	return upgrade.Applied && !upgrade.Skipped && !upgrade.Unvoted
}

// describeMissingUpgrade returns a message if a node has passed the height of a recorded upgrade without applying that
// upgrade. The result is empty otherwise, or if the query fails.
func (col *Collector) describeMissingUpgrade(ctx context.Context, endpoint chain.Endpoint, node chain.Node, upgrade v1alpha1.UpgradeStatus) string {
	history, ok := col.Adapter.(chain.UpgradeHistory)
	if !ok || !isAppliedOnChain(upgrade) || node.Height <= upgrade.Height+1 {
		return ""
	}
	if appliedHeight, err := history.AppliedUpgrade(ctx, endpoint, upgrade.Name); err != nil || appliedHeight == upgrade.Height {
		return ""
	}
	return fmt.Sprintf("has not applied upgrade %q at height %d, as the ValidatorNetwork's status records", upgrade.Name, upgrade.Height)
}

// CheckUpgradeNotReplanned returns an ErrReset if the chain plans an upgrade that the status records as applied at another
// height. x/upgrade never accepts a name twice, so the chain must have been reset. head is the height of the node
// that reports the plan.
func CheckUpgradeNotReplanned(vnet *v1alpha1.ValidatorNetwork, planned chain.Upgrade, head int64) error {
	if evidence := describeReplannedUpgrade(vnet, planned, head); evidence != "" {
		return resetError(vnet, evidence)
	}
	return nil
}

func describeReplannedUpgrade(vnet *v1alpha1.ValidatorNetwork, planned chain.Upgrade, head int64) string {
	// Suppose that an upgrade was planned for height 100, and then postponed to 200, where it was applied. A node that
	// lags far behind still reports the plan for 100. That is no evidence of a reset.
	nodeIsBehind := head > 0 && head+MaxRecordedHeightLead < vnet.Status.Height
	for _, upgrade := range vnet.Status.Upgrades {
		if upgrade.Name == planned.Name &&
			upgrade.Height != planned.Height && isAppliedOnChain(upgrade) && !nodeIsBehind {
			return fmt.Sprintf("plans upgrade %q at height %d, but the ValidatorNetwork's status records it as applied at height %d",
				upgrade.Name, planned.Height, upgrade.Height)
		}
	}
	return ""
}

// Reset is the evidence that the validators run another chain than the one in the status.
type Reset struct {
	// ChainID is the ID of the new chain.
	ChainID string
	// Evidence describes the difference, as part of a message.
	Evidence string
	// ConfirmedNodes are the nodes that are confirmed to run the new chain.
	ConfirmedNodes roster.Ordinals
}

// historyReport is the result of comparing one node with the recorded history.
type historyReport struct {
	chain.Node
	evidence string // what shows that the node has another history; empty if nothing does
}

// ConfirmReset confirms a chain reset by querying every node and every witness. It returns a fault.Refused error if
// any of them has the recorded history or an earlier history. It returns a fault.Transient error unless more than two
// thirds of the validators' nodes and witnesses have a new history.
func (col *Collector) ConfirmReset(ctx context.Context, nodeStates *workload.NodeStates) (reset Reset, _ error) {
	ordinals := nodeStates.ExpectedNodes().Union(slices.Sorted(maps.Keys(nodeStates.Pods())))
	reportByOrdinal, errs := queryByOrdinal(ordinals, func(ordinal int) (historyReport, error) {
		return col.readHistoryReport(ctx, col.endpoint(ordinal))
	})
	nodes := map[int]chain.Node{}
	for ordinal, report := range reportByOrdinal {
		nodes[ordinal] = report.Node
	}
	if leftovers := col.findLeftoverNodes(nodes, col.queryBlockTimes(ctx)); len(leftovers) > 0 {
		return reset, leftoverError(nodeStates, leftovers[0], nodes[leftovers[0]])
	}
	var reports []namedReport
	for _, ordinal := range roster.WithoutFollowers(ordinals) {
		reports = append(reports, namedReport{"the node of " + nodeStates.Layout.DisplayName(ordinal), reportByOrdinal[ordinal], errs[ordinal]})
	}
	reports = append(reports, col.witnessReports(ctx)...)
	reset, err := agreeOnReset(reports)
	if err != nil {
		return reset, err
	}
	reset.ConfirmedNodes = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool {
		return reportByOrdinal[ordinal].evidence == "" || reportByOrdinal[ordinal].ChainID != reset.ChainID
	})
	return reset, nil
}

// namedReport is the historyReport of a node or a witness, or the error of its query.
type namedReport struct {
	displayName string // the node or the witness, as it is named in messages
	historyReport
	err error
}

func (col *Collector) witnessReports(ctx context.Context) []namedReport {
	usable := slices.DeleteFunc(slices.Clone(col.Witnesses), func(witness Witness) bool { return witness.Err != nil })
	return concurrent.Map(usable, max(1, len(usable)), func(witness Witness) namedReport {
		answer, err := col.readHistoryReport(ctx, witness.Endpoint)
		return namedReport{witness.DisplayName(), answer, err}
	})
}

// agreeOnReset checks that the reports agree on a reset. It returns the ID of the new chain, and the evidence.
func agreeOnReset(reports []namedReport) (reset Reset, _ error) {
	var failedQueries []string
	for _, report := range reports {
		switch {
		case report.err != nil:
			failedQueries = append(failedQueries, fmt.Sprintf("%s: %v", report.displayName, report.err))
		case report.evidence == "":
			return reset, fault.New(fault.Refused, "%s still runs the recorded history of chain %s, at height %d",
				report.displayName, report.ChainID, report.Height).
				WithAdvice("to reset the chain, first stop all nodes and delete their data: see docs/guides/reset-a-chain.md")
		case reset.ChainID != "" && reset.ChainID != report.ChainID:
			return reset, fault.New(fault.Refused, "%s runs chain %q, but other nodes run chain %q", report.displayName, report.ChainID, reset.ChainID).
				WithAdvice("give all nodes the same genesis, then %s", remedy.RunCommandAgain)
		default:
			reset.ChainID, reset.Evidence = report.ChainID, cmp.Or(reset.Evidence, "the nodes' chain "+report.evidence)
		}
	}
	// More than two thirds of the nodes must have responded.
	if responseCount := len(reports) - len(failedQueries); responseCount <= 2*len(failedQueries) {
		return reset, fault.New(fault.Transient, "only %d of %d nodes show a new chain", responseCount, len(reports)).
			Because("%s", fault.JoinClauses(failedQueries)).
			WithAdvice("wait until the nodes produce blocks, or stop them and delete their claims; then %s", remedy.RunCommandAgain)
	}
	return reset, nil
}

func (col *Collector) readHistoryReport(ctx context.Context, endpoint chain.Endpoint) (historyReport, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*nodeTimeout)
	defer cancel()
	node, err := col.Adapter.Node(ctx, endpoint)
	var idErr *chain.WrongChainError
	switch {
	case errors.As(err, &idErr):
		node.ChainID = idErr.Found
		return historyReport{node, fmt.Sprintf("has the ID %q", idErr.Found)}, nil
	case err != nil:
		return historyReport{}, err
	}
	evidence := col.describeBlockMismatch(ctx, endpoint, node, nil)
	if evidence == "" && (node.CatchingUp || node.Height == 0) {
		return historyReport{}, errors.New("it is catching up")
	}
	if node.Height+MaxRecordedHeightLead < RecordedHeight(col.Network) {
		evidence = describeBelowRecorded(col.Network, node.Height)
	}
	if upgrader, ok := col.Adapter.(chain.UpgradePlanReporter); ok && evidence == "" {
		planned, _ := upgrader.PlannedUpgradeAt(ctx, endpoint) // a failed query is no evidence
		evidence = describeReplannedUpgrade(col.Network, planned, node.Height)
		for _, upgrade := range col.Network.Status.Upgrades {
			evidence = cmp.Or(evidence, col.describeMissingUpgrade(ctx, endpoint, node, upgrade))
		}
	}
	return historyReport{node, evidence}, nil
}
