package census

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file queries the RPC status of the chain nodes, and decides whether each node is synced. The results are part of
// a Census.

// passwordVariable is the environment variable that replaces {password} in the nodes' RPC URLs. The password can then
// come from a Secret, and does not appear in the ValidatorNetwork.
const passwordVariable = "ROLLCALL_RPC_PASSWORD"

// Endpoint returns the RPC endpoint of a node. If passwordVariable is unset, {password} is not replaced, and the
// endpoint is not a valid URL.
func Endpoint(vnet *v1alpha1.ValidatorNetwork, ordinal int) chain.Endpoint {
	layout := roster.LayoutOf(vnet)
	rpc := layout.ExpandPlaceholders(cmp.Or(layout.NodeSpec(ordinal).RPC, vnet.Spec.Chain.RPC), ordinal)
	if password := os.Getenv(passwordVariable); password != "" {
		rpc = strings.ReplaceAll(rpc, ":"+chain.PasswordPlaceholder+"@", url.UserPassword("", password).String()+"@")
	}
	return chain.Endpoint(rpc)
}

func (col *Collector) endpoint(ordinal int) chain.Endpoint {
	if col.EndpointOverride != nil {
		return col.EndpointOverride(ordinal)
	}
	return Endpoint(col.Network, ordinal)
}

// QueryNodeStatus queries the status of the given nodes. It returns the results and the errors by ordinal.
func (col *Collector) QueryNodeStatus(ctx context.Context, ordinals []int) (map[int]chain.Node, map[int]error) {
	return queryByOrdinal(ordinals, func(ordinal int) (chain.Node, error) {
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(ordinal))
		defer cancel()
		return col.Adapter.Node(ctx, col.endpoint(ordinal))
	})
}

// queryNodes stores the status of the given nodes in the census, and returns how many responded. It fails if a
// validator's node serves another chain.
func (col *Collector) queryNodes(ctx context.Context, census *Census, ordinals []int) (responseCount int, err error) {
	nodes, errs := col.QueryNodeStatus(ctx, ordinals)
	for _, ordinal := range ordinals {
		// fault.Config means that the node serves another chain. For a follower, that is only recorded in NodeErr.
		if fault.HasCode(errs[ordinal], fault.Config) && !roster.IsFollower(ordinal) {
			return 0, errs[ordinal]
		}
		validator := census.Get(ordinal)
		validator.NodeErr = errs[ordinal]
		if status, ok := nodes[ordinal]; ok {
			validator.Node = &status
		}
	}
	return len(nodes), nil
}

// allUnreachableError returns the error for a census in which no chain node has responded.
func allUnreachableError(census *Census) error {
	errs := map[int]error{}
	for _, v := range census.NonFollowerNodes() {
		if v.NodeErr != nil {
			errs[v.Ordinal] = v.NodeErr
		}
	}
	if len(errs) == 0 && len(census.NodeStates.UnreadableNodes()) > 0 {
		return census.NodeStates.ByOrdinal[census.NodeStates.UnreadableNodes()[0]].ClusterErr
	}
	witnessSuffix := ""
	if len(census.Witnesses) > 0 {
		witnessSuffix = "; no witness is available: " + fault.JoinClauses(census.WitnessProblems())
	}
	if len(errs) == 0 {
		return fault.New(fault.Transient, "cannot query the chain: no validator pod is running%s", witnessSuffix).
			WithAdvice("check the workloads: %s", remedy.Kubectl("get statefulsets,pods"))
	}
	// If every node returned an invalid response, the cause is not a temporary outage, and a retry will not help.
	code := fault.Chain
	for _, err := range errs {
		if !fault.HasCode(err, fault.Chain) {
			code = fault.Transient
		}
	}
	var lines []string
	for _, ordinal := range slices.Sorted(maps.Keys(errs)) {
		lines = append(lines, fmt.Sprintf("%s: %v", census.DisplayName(ordinal), errs[ordinal]))
	}
	return fault.New(code, "no validator's RPC endpoint responded: %s%s", fault.JoinClauses(lines), witnessSuffix).
		WithAdvice("check the pods and spec.chain.rpc of the ValidatorNetwork: %s", remedy.Doctor())
}

// ProducesBlocksAlone reports whether a node has no peers and needs none, because its validator has a quorum by
// itself. It also returns the consensus set that the node reports.
func (col *Collector) ProducesBlocksAlone(ctx context.Context, ordinal int, node *chain.Node) (chain.Set, bool) {
	if node == nil || node.Peers > 0 ||
		node.CatchingUp || node.Height == 0 {
		return chain.Set{}, false
	}
	set, err := col.Adapter.Set(ctx, col.endpoint(ordinal), node.Height)
	return set, err == nil && slices.ContainsFunc(set.Members, func(setEntry chain.SetMember) bool {
		return node.MightUseKey(setEntry.Address) && hasQuorumAlone(set, setEntry)
	})
}

// IsSynced reports whether a validator's node has caught up with the chain. If it has not, the second result is the
// reason, worded to follow "the node". It compares heights, because catching_up can be false on a node that is
// behind.
func (c *Census) IsSynced(validator *Validator) (bool, string) {
	switch {
	case validator != nil && c.IsPodUnknown(*validator):
		return false, "is in a cluster that cannot be read"
	case validator == nil || validator.Pod == nil:
		return false, "has no pod"
	case validator.NodeErr != nil:
		return false, fmt.Sprintf("does not respond to RPC requests: %v", validator.NodeErr)
	case validator.Node == nil:
		return false, "was not queried"
	// MightUseKey is false only if the node reports another key.
	case !validator.IsFollower() && !validator.Node.MightUseKey(validator.Identity.Address):
		return false, fmt.Sprintf("runs with consensus key %s instead of %s", validator.Node.Address, validator.Identity.Address)
	case c.isIsolated(validator): // such a node also reports that it is catching up
		return false, "has no peers"
	}
	reason := WhyBehind(*validator.Node, c.Height)
	return reason == "", reason
}

// WhyBehind returns how a node lags behind a chain at a height; empty if it has caught up.
func WhyBehind(node chain.Node, height int64) string {
	switch {
	case node.Height == 0:
		return "has no block yet"
	case node.CatchingUp:
		return fmt.Sprintf("is catching up, at height %d of %d", node.Height, height)
	case height-node.Height > maxLagBlocks:
		return fmt.Sprintf("is %d blocks behind, at height %d of %d", height-node.Height, node.Height, height)
	}
	return ""
}

// isIsolated reports whether a validator's node responds, needs peers and has none.
func (c *Census) isIsolated(validator *Validator) bool {
	return validator.Node != nil && validator.Node.Peers == 0 && !c.needsNoPeers(validator)
}

// needsNoPeers reports whether a validator has more than two thirds of the power: it needs no peers.
func (c *Census) needsNoPeers(validator *Validator) bool {
	m, inSet := c.ConsensusSet.Find(validator.Identity.Address)
	return inSet && hasQuorumAlone(c.ConsensusSet, m)
}

func hasQuorumAlone(set chain.Set, m chain.SetMember) bool {
	return len(set.Members) == 1 || quorum.Power{Total: set.TotalPower(), Live: m.Power}.HasQuorum()
}

// SyncedNodes returns the synced nodes other than the excluded nodes, the highest block first. Followers come last,
// because public traffic may overload them.
func (c *Census) SyncedNodes(excluded ...int) []int {
	var synced []*Validator
	nodes := c.AllNodes()
	for i := range nodes {
		v := &nodes[i]
		if ok, _ := c.IsSynced(v); ok && !slices.Contains(excluded, v.Ordinal) {
			synced = append(synced, v)
		}
	}
	slices.SortStableFunc(synced, func(a, b *Validator) int {
		if a.IsFollower() != b.IsFollower() { // followers have higher ordinals than all other nodes
			return cmp.Compare(a.Ordinal, b.Ordinal)
		}
		return cmp.Compare(b.Node.Height, a.Node.Height)
	})
	var ordinals []int
	for _, v := range synced {
		ordinals = append(ordinals, v.Ordinal)
	}
	return ordinals
}
