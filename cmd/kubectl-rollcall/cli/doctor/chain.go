package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	checkNodes     = "nodes' RPC"
	checkConsensus = "consensus"
)

func (x *examination) fixNodes() remedy.Advice {
	return remedy.New("check spec.chain.rpc, and read the node's log: %s", x.kubectl("logs POD"))
}

// nodes takes a census through the API server, and reports the nodes and consensus.
func (x *examination) nodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*live.Timeout)
	defer cancel()
	n := x.n.DeepCopy()
	for i := range n.Status.Roster {
		n.Status.Roster[i].Signing = false // a census queries only some of the nodes known to sign
	}
	t, err := live.Taker(ctx, x.d, n)
	switch {
	case errors.Is(err, live.ErrInsideOnly):
		x.add(checkConsensus, Unknown, x.plugin(remedy.Verify()), "%v", err)
		return
	case apierrors.IsForbidden(err):
		x.note(checkNodes, Unknown, "%v", err)
		return
	case err != nil:
		x.add(checkNodes, Failed, x.fixNodes(), "%s", step.Advice(err))
		x.halt(ctx, nil, err)
		return
	}
	c, err := t.Take(ctx, census.Options{})
	if err != nil {
		x.withoutCensus(ctx, t, err)
		x.halt(ctx, nil, err)
		return
	}
	t.CompareAppHashes(ctx, c)
	var problems []string
	synced, fix := 0, remedy.New("start the missing pods; their workloads show the cause: %s", x.kubectl("describe statefulsets,deployments"))
	for _, v := range c.Nodes() {
		switch ok, why := c.Synced(&v); {
		case !slices.Contains(x.ordinals(), x.order.ValidatorOf(v.Ordinal)), v.Elsewhere():
		case c.Unknown(v):
			x.note(checkNodes, Unknown, "not checked for %s: %s", x.order.Name(v.Ordinal), c.Units.Each[v.Ordinal].Lacks)
		case ok:
			synced++
		case v.NodeErr != nil:
			problems, fix = append(problems, x.unanswered(t, v.Ordinal, v.NodeErr)), x.fixNodes()
		case v.Pod == nil:
			problems = append(problems, x.order.Pod(v.Ordinal)+" "+why)
		default:
			problems, fix = append(problems, x.order.Pod(v.Ordinal)+" "+why), x.fixNodes()
		}
	}
	x.addProblems(checkNodes, fmt.Sprintf("%d nodes respond, at height %d", synced, c.Height), fix, problems)
	x.followers(c)
	x.witnesses(c)
	x.checks = append(x.checks, Consensus(x.n, c, x.ordinals()))
	x.readyButFailing(ctx, c)
	x.halt(ctx, c, nil)
	t.ReadZones(ctx, c)
	x.failureDomains(c.Placement())
}

// withoutCensus reports the nodes one by one, to explain why a census has failed.
func (x *examination) withoutCensus(ctx context.Context, t *census.Taker, cause error) {
	nodes, errs := t.Nodes(ctx, x.ordinals())
	var problems []string
	for _, o := range slices.Sorted(maps.Keys(errs)) {
		if apierrors.IsForbidden(errs[o]) {
			x.note(checkNodes, Unknown, "you do not have permission to use pods/proxy")
			return
		}
		problems = append(problems, x.unanswered(t, o, errs[o]))
	}
	fix, forget := x.fixNodes(), remedy.New("if the nodes are meant to run a new chain: %s", x.plugin(remedy.ForgetChain()))
	if len(nodes) == 0 && errors.As(cause, new(*chain.IDError)) {
		fix = forget
	}
	x.addProblems(checkNodes, fmt.Sprintf("%d nodes respond", len(nodes)), fix, problems)
	switch {
	case len(nodes) == 0:
	case errors.Is(cause, census.ErrReset):
		x.add(checkConsensus, Failed, forget, "%s", fault.Describe(cause).Summary)
	case errors.Is(cause, census.ErrNoWitness):
		x.add(checkConsensus, Failed, remedy.New("read the nodes' logs: %s", x.kubectl("logs POD")), "%s", step.Advice(cause))
	default:
		x.note(checkConsensus, Unknown, "%s", step.Advice(cause))
	}
}

func (x *examination) unanswered(t *census.Taker, ordinal int, err error) string {
	at, unparsed := url.Parse(string(t.Route(ordinal)))
	if unparsed != nil || fault.Is(err, fault.Config) { // for example, a node of another chain
		return x.order.Pod(ordinal) + ": " + step.Line(err)
	}
	return fmt.Sprintf("%s does not respond on port %s: %s", x.order.Pod(ordinal), at.Port(), step.Line(err))
}

// Consensus reports the findings for the chain and for the desired validators.
func Consensus(n *v1alpha1.ValidatorNetwork, c *census.Census, desired []int) Check {
	const mostFixes = 3
	x, ofChain, ofNodes := &examination{n: n}, c.ChainFinding(n), c.Findings(n)
	var problems []string
	var fixes []remedy.Advice
	if ofChain.State == census.Down {
		problems = append(problems, ofChain.Message)
	}
	for _, o := range desired {
		if f := ofNodes[o]; f.NeedsAttention() {
			if problems = append(problems, c.Units.Order.Name(o)+" is not signing: "+f.Message); !f.Command.Is(remedy.Doctor()) {
				fixes = append(fixes, x.fix(f))
			}
		}
	}
	// The check of the halt has the remedy for the chain.
	fix := cmp.Or(remedy.Join("; ", fixes[:min(len(fixes), mostFixes)]...), x.plugin(remedy.Status()))
	x.addProblems(checkConsensus, ofChain.Message, fix, problems)
	return x.checks[0]
}
