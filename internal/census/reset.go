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

// This file detects a chain reset, by comparing the nodes' blocks with the ValidatorNetwork's status.

// ErrReset is wrapped by the error for a chain whose history contradicts the network's status.
var ErrReset = errors.New("the chain was restarted with the same chain ID, or rolled back")

// ResetError is the error for a chain that is far below the height in the network's status.
func ResetError(n *v1alpha1.ValidatorNetwork, height int64) error {
	return resetError(n, describeBelowRecorded(n, height))
}

func resetError(n *v1alpha1.ValidatorNetwork, evidence string) error {
	return fault.New(fault.Refused, "chain %s %s: %w", n.Spec.Chain.ChainID, evidence, ErrReset).
		Hint("if this is intended, run: %s", ResetRemedy(n))
}

// ResetRemedy returns the command that clears the status after a reset with the same chain ID. The plugin's
// command works only with CometBFT nodes. Other adapters record no upgrades, so a status patch is enough for them.
func ResetRemedy(n *v1alpha1.ValidatorNetwork) remedy.Command {
	if adapters.OnCometBFT(n.Spec.Chain.Adapter) {
		return remedy.ForgetChain()
	}
	return remedy.Kubectl(`patch validatornetwork %s --subresource=status --type=merge -p '{"status":{"height":null,"roster":null}}'`, n.Name).In(n.Namespace)
}

// RecordedHeight is the highest block that the chain has reached according to the status; 0 if none is recorded.
func RecordedHeight(n *v1alpha1.ValidatorNetwork) int64 {
	height := n.Status.Height
	for _, u := range n.Status.Upgrades {
		if u.Applied {
			height = max(height, u.Height)
		}
	}
	return height
}

func describeBelowRecorded(n *v1alpha1.ValidatorNetwork, height int64) string {
	return fmt.Sprintf("is at height %d, but the ValidatorNetwork's status records height %d", height, RecordedHeight(n))
}

// Landmark returns the block to store in the status, so that a later reset can be detected; nil if the chain is
// too young. It avoids the newest block, which a recovery may produce again. It also avoids the first block, which
// has the genesis time in every history.
func (c *Census) Landmark() *v1alpha1.BlockStatus {
	if len(c.Commits) < 3 || c.Commits[1].Time.IsZero() {
		return nil
	}
	return &v1alpha1.BlockStatus{Height: c.Commits[1].Height, Time: c.Commits[1].Time.UTC().Format(time.RFC3339Nano)}
}

// recordedBlock returns status.block. It is ignored if it is above status.height, so clearing the height also
// clears the block.
func recordedBlock(n *v1alpha1.ValidatorNetwork) (_ chain.Commit, recorded bool) {
	b := n.Status.Block
	if b == nil || b.Height > n.Status.Height {
		return chain.Commit{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, b.Time)
	return chain.Commit{Height: b.Height, Time: at}, err == nil
}

// checkChainHistory detects a reset after which the new chain has already passed the recorded height. It usually
// makes no request: a node that has been running since before the recorded block cannot have another history.
func (t *Taker) checkChainHistory(ctx context.Context, c *Census) error {
	observers := roster.WithoutFollowers(c.Observers())
	if len(observers) == 0 {
		return nil
	}
	v, evidence := c.Get(observers[0]), ""
	block, _ := recordedBlock(t.Network)
	ranBefore := func(o int) bool {
		at := workload.Started(c.Get(o).Pod)
		return !at.IsZero() && at.Before(block.Time)
	}
	if !slices.ContainsFunc(observers, ranBefore) {
		evidence = t.describeBlockMismatch(ctx, t.endpoint(v.Ordinal), *v.Node, c.Commits)
	}
	for _, u := range t.Network.Status.Upgrades {
		if evidence == "" && slices.Contains(u.PreviousImages, workload.NodeContainer(v.Pod).Image) {
			evidence = t.lacksUpgrade(ctx, t.endpoint(v.Ordinal), *v.Node, u)
		}
	}
	if evidence == "" {
		return nil
	}
	if !mostRespond(c) {
		return fault.New(fault.Transient, "the node of %s %s, and too few other nodes respond", c.Title(v.Ordinal), evidence).
			Hint("check the validators' nodes: %s", remedy.Doctor())
	}
	return resetError(t.Network, evidence)
}

// describeBlockMismatch describes how a node's blocks contradict status.block. It is empty if they do not, or if
// the query fails.
func (t *Taker) describeBlockMismatch(ctx context.Context, e chain.Endpoint, node chain.Node, known []chain.Commit) string {
	block, recorded := recordedBlock(t.Network)
	if !recorded || node.Earliest > block.Height || node.Height == 0 {
		return ""
	}
	differs := node.BlockTime.After(block.Time) // in one history, no lower block is later
	if node.Height > block.Height {
		if len(known) == 0 || known[0].Height > block.Height {
			known, _ = t.Adapter.Commits(ctx, e, block.Height, block.Height)
		}
		differs = slices.ContainsFunc(known, func(k chain.Commit) bool { return k.Height == block.Height && !k.Time.Equal(block.Time) })
	}
	if !differs {
		return ""
	}
	return fmt.Sprintf("lacks the block %d that the ValidatorNetwork's status records", block.Height)
}

// onChain reports whether x/upgrade must have a record of an upgrade as applied.
func onChain(u v1alpha1.UpgradeStatus) bool { return u.Applied && !u.Skipped && !u.Unvoted }

// lacksUpgrade describes a recorded upgrade that a node has not applied, although it has passed the height. It is
// empty otherwise, or if the query fails.
func (t *Taker) lacksUpgrade(ctx context.Context, e chain.Endpoint, node chain.Node, u v1alpha1.UpgradeStatus) string {
	history, ok := t.Adapter.(chain.UpgradeHistory)
	if !ok || !onChain(u) || node.Height <= u.Height+1 {
		return ""
	}
	if at, err := history.AppliedUpgrade(ctx, e, u.Name); err != nil || at == u.Height {
		return ""
	}
	return fmt.Sprintf("has not applied upgrade %q at height %d, as the ValidatorNetwork's status records", u.Name, u.Height)
}

// RefuseReplanned returns an ErrReset if the chain plans an upgrade that the status records as applied at another
// height. x/upgrade never accepts a name twice, so the chain must have been reset. head is the height of the node
// that reports the plan.
func RefuseReplanned(n *v1alpha1.ValidatorNetwork, planned chain.Upgrade, head int64) error {
	if evidence := replanned(n, planned, head); evidence != "" {
		return resetError(n, evidence)
	}
	return nil
}

func replanned(n *v1alpha1.ValidatorNetwork, planned chain.Upgrade, head int64) string {
	behind := head > 0 && head+RecordedLead < n.Status.Height // its plan may have been moved since
	for _, u := range n.Status.Upgrades {
		if u.Name == planned.Name &&
			u.Height != planned.Height && onChain(u) && !behind {
			return fmt.Sprintf("plans upgrade %q at height %d, but the ValidatorNetwork's status records it as applied at height %d",
				u.Name, planned.Height, u.Height)
		}
	}
	return ""
}

// Reset is the evidence that the validators run another chain than the one in the status.
type Reset struct {
	// ChainID is that of the new chain.
	ChainID string
	// Evidence describes the difference, as part of a message.
	Evidence string
	// Proven are the nodes that are confirmed to run the new chain.
	Proven roster.Ordinals
}

// historyReport is the result of comparing one node with the recorded history.
type historyReport struct {
	chain.Node
	evidence string // of another history; empty if there is none
}

// ProveReset confirms a chain reset with every node and every witness (spec.chain.witnesses). It returns a
// fault.Refused if any of them has the recorded history or an earlier one. It returns a fault.Transient unless
// more than two thirds of the validators' nodes and witnesses have a new history.
func (t *Taker) ProveReset(ctx context.Context, u *workload.Units) (r Reset, _ error) {
	ordinals := u.AskedNodes().And(slices.Sorted(maps.Keys(u.Pods())))
	answers, errs := queryByOrdinal(ordinals, func(o int) (historyReport, error) { return t.readHistoryReport(ctx, t.endpoint(o)) })
	nodes := map[int]chain.Node{}
	for o, answer := range answers {
		nodes[o] = answer.Node
	}
	if leftovers := t.leftovers(nodes, t.queryBlockTimes(ctx)); len(leftovers) > 0 {
		return r, leftoverError(u, leftovers[0], nodes[leftovers[0]])
	}
	var reports []namedReport
	for _, o := range roster.WithoutFollowers(ordinals) {
		reports = append(reports, namedReport{"the node of " + u.Order.Title(o), answers[o], errs[o]})
	}
	reports = append(reports, t.witnessReports(ctx)...)
	r, err := agreeOnReset(reports)
	if err != nil {
		return r, err
	}
	r.Proven = slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool {
		return answers[o].evidence == "" || answers[o].ChainID != r.ChainID
	})
	return r, nil
}

// namedReport is the historyReport of a node or a witness, or the error of its query.
type namedReport struct {
	title string
	historyReport
	err error
}

func (t *Taker) witnessReports(ctx context.Context) []namedReport {
	usable := slices.DeleteFunc(slices.Clone(t.Witnesses), func(w Witness) bool { return w.Err != nil })
	return concurrent.Map(usable, max(1, len(usable)), func(w Witness) namedReport {
		answer, err := t.readHistoryReport(ctx, w.Endpoint)
		return namedReport{w.Title(), answer, err}
	})
}

// agreeOnReset returns the ID of the new chain, and the evidence for it.
func agreeOnReset(reports []namedReport) (r Reset, _ error) {
	var silent []string
	for _, s := range reports {
		switch {
		case s.err != nil:
			silent = append(silent, fmt.Sprintf("%s: %v", s.title, s.err))
		case s.evidence == "":
			return r, fault.New(fault.Refused, "%s still runs the recorded history of chain %s, at height %d",
				s.title, s.ChainID, s.Height).
				Hint("to reset the chain, first stop all nodes and delete their data: see docs/guides/reset-a-chain.md")
		case r.ChainID != "" && r.ChainID != s.ChainID:
			return r, fault.New(fault.Refused, "%s runs chain %q, but other nodes run chain %q", s.title, s.ChainID, r.ChainID).
				Hint("give all nodes the same genesis, then %s", remedy.CommandAgain)
		default:
			r.ChainID, r.Evidence = s.ChainID, cmp.Or(r.Evidence, "the nodes' chain "+s.evidence)
		}
	}
	if answered := len(reports) - len(silent); answered <= 2*len(silent) {
		return r, fault.New(fault.Transient, "only %d of %d nodes show a new chain", answered, len(reports)).
			Because("%s", fault.Several(silent)).
			Hint("wait until the nodes produce blocks, or stop them and delete their claims; then %s", remedy.CommandAgain)
	}
	return r, nil
}

func (t *Taker) readHistoryReport(ctx context.Context, e chain.Endpoint) (historyReport, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*nodeTimeout)
	defer cancel()
	node, err := t.Adapter.Node(ctx, e)
	var other *chain.IDError
	switch {
	case errors.As(err, &other):
		node.ChainID = other.Found
		return historyReport{node, fmt.Sprintf("has the ID %q", other.Found)}, nil
	case err != nil:
		return historyReport{}, err
	}
	evidence := t.describeBlockMismatch(ctx, e, node, nil)
	if evidence == "" && (node.CatchingUp || node.Height == 0) {
		return historyReport{}, errors.New("it is catching up")
	}
	if node.Height+RecordedLead < RecordedHeight(t.Network) {
		evidence = describeBelowRecorded(t.Network, node.Height)
	}
	if upgrader, ok := t.Adapter.(chain.Upgrader); ok && evidence == "" {
		planned, _ := upgrader.PlannedUpgradeAt(ctx, e) // a failed query is no evidence
		evidence = replanned(t.Network, planned, node.Height)
		for _, u := range t.Network.Status.Upgrades {
			evidence = cmp.Or(evidence, t.lacksUpgrade(ctx, e, node, u))
		}
	}
	return historyReport{node, evidence}, nil
}
