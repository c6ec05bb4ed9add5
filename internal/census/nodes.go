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

// passwordVariable is the environment variable that replaces {password} in the nodes' RPC URLs. The password then
// needs to be stored only in a Secret.
const passwordVariable = "ROLLCALL_RPC_PASSWORD"

// Endpoint returns the RPC endpoint of a node. If passwordVariable is unset, {password} is not replaced, and the
// endpoint is not a valid URL.
func Endpoint(n *v1alpha1.ValidatorNetwork, ordinal int) chain.Endpoint {
	order := roster.OrderOf(n)
	rpc := order.Expand(cmp.Or(order.Node(ordinal).RPC, n.Spec.Chain.RPC), ordinal)
	if p := os.Getenv(passwordVariable); p != "" {
		rpc = strings.ReplaceAll(rpc, ":"+chain.Password+"@", url.UserPassword("", p).String()+"@")
	}
	return chain.Endpoint(rpc)
}

func (t *Taker) endpoint(ordinal int) chain.Endpoint {
	if t.Route != nil {
		return t.Route(ordinal)
	}
	return Endpoint(t.Network, ordinal)
}

// Nodes queries the status of the given nodes. It returns the results and the errors by ordinal.
func (t *Taker) Nodes(ctx context.Context, ordinals []int) (map[int]chain.Node, map[int]error) {
	return queryByOrdinal(ordinals, func(o int) (chain.Node, error) {
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(o))
		defer cancel()
		return t.Adapter.Node(ctx, t.endpoint(o))
	})
}

// queryNodes stores the status of the given nodes in the census, and returns how many responded. It fails if a
// validator's node serves another chain.
func (t *Taker) queryNodes(ctx context.Context, c *Census, ordinals []int) (answered int, err error) {
	nodes, errs := t.Nodes(ctx, ordinals)
	for _, o := range ordinals {
		if fault.Is(errs[o], fault.Config) && !roster.IsFollower(o) {
			return 0, errs[o]
		}
		v := c.Get(o)
		v.NodeErr = errs[o]
		if n, ok := nodes[o]; ok {
			v.Node = &n
		}
	}
	return len(nodes), nil
}

func unreachable(c *Census) error {
	errs := map[int]error{}
	for _, v := range c.OfValidators() {
		if v.NodeErr != nil {
			errs[v.Ordinal] = v.NodeErr
		}
	}
	if len(errs) == 0 && len(c.Units.Unknown()) > 0 {
		return c.Units.Each[c.Units.Unknown()[0]].Unknown
	}
	witnesses := ""
	if len(c.Witnesses) > 0 {
		witnesses = "; no witness is available: " + fault.Several(c.WitnessProblems())
	}
	if len(errs) == 0 {
		return fault.New(fault.Transient, "cannot query the chain: no validator pod is running%s", witnesses).
			Hint("check the workloads: %s", remedy.Kubectl("get statefulsets,pods"))
	}
	// If every node returned an invalid response, the cause is not a temporary outage, and a retry will not help.
	code := fault.Chain
	for _, err := range errs {
		if !fault.Is(err, fault.Chain) {
			code = fault.Transient
		}
	}
	var lines []string
	for _, o := range slices.Sorted(maps.Keys(errs)) {
		lines = append(lines, fmt.Sprintf("%s: %v", c.Title(o), errs[o]))
	}
	return fault.New(code, "no validator's RPC endpoint responded: %s%s", fault.Several(lines), witnesses).
		Hint("check the pods and spec.chain.rpc of the ValidatorNetwork: %s", remedy.Doctor())
}

// Lone reports whether a validator's node produces blocks without a peer, and returns the consensus set.
func (t *Taker) Lone(ctx context.Context, ordinal int, n *chain.Node) (chain.Set, bool) {
	if n == nil || n.Peers > 0 ||
		n.CatchingUp || n.Height == 0 {
		return chain.Set{}, false
	}
	set, err := t.Adapter.Set(ctx, t.endpoint(ordinal), n.Height)
	return set, err == nil && slices.ContainsFunc(set.Members, func(m chain.Member) bool {
		return n.Runs(m.Address) && decidesAlone(set, m)
	})
}

// Synced reports whether a validator's node has caught up with the chain, and if not, why. It compares heights,
// because catching_up can be false on a node that is behind.
func (c *Census) Synced(v *Validator) (bool, string) {
	switch {
	case v != nil && c.Unknown(*v):
		return false, "is in a cluster that cannot be read"
	case v == nil || v.Pod == nil:
		return false, "has no pod"
	case v.NodeErr != nil:
		return false, fmt.Sprintf("does not respond to RPC requests: %v", v.NodeErr)
	case v.Node == nil:
		return false, "was not queried"
	case !v.Follower() && !v.Node.Runs(v.Identity.Address):
		return false, fmt.Sprintf("runs with consensus key %s instead of %s", v.Node.Address, v.Identity.Address)
	case c.isolated(v): // such a node also reports that it is catching up
		return false, "has no peers"
	}
	why := WhyBehind(*v.Node, c.Height)
	return why == "", why
}

// WhyBehind returns how a node lags behind a chain at a height; empty if it has caught up.
func WhyBehind(n chain.Node, height int64) string {
	switch {
	case n.Height == 0:
		return "has no block yet"
	case n.CatchingUp:
		return fmt.Sprintf("is catching up, at height %d of %d", n.Height, height)
	case height-n.Height > maxLag:
		return fmt.Sprintf("is %d blocks behind, at height %d of %d", height-n.Height, n.Height, height)
	}
	return ""
}

// isolated reports whether a validator's node responds, needs peers and has none.
func (c *Census) isolated(v *Validator) bool { return v.Node != nil && v.Node.Peers == 0 && !c.lone(v) }

// lone reports whether a validator has more than two thirds of the power: it needs no peers.
func (c *Census) lone(v *Validator) bool {
	m, member := c.Set.Find(v.Identity.Address)
	return member && decidesAlone(c.Set, m)
}

func decidesAlone(set chain.Set, m chain.Member) bool {
	return len(set.Members) == 1 || quorum.Power{Total: set.Power(), Live: m.Power}.OK()
}

// Observers returns the synced nodes other than subjects, the most advanced first. Followers (nodes without a
// stake) come last, because public traffic may overload them.
func (c *Census) Observers(subjects ...int) []int {
	var vs []*Validator
	nodes := c.Nodes()
	for i := range nodes {
		v := &nodes[i]
		if ok, _ := c.Synced(v); ok && !slices.Contains(subjects, v.Ordinal) {
			vs = append(vs, v)
		}
	}
	slices.SortStableFunc(vs, func(a, b *Validator) int {
		if a.Follower() != b.Follower() {
			return cmp.Compare(a.Ordinal, b.Ordinal)
		}
		return cmp.Compare(b.Node.Height, a.Node.Height)
	})
	var out []int
	for _, v := range vs {
		out = append(out, v.Ordinal)
	}
	return out
}
