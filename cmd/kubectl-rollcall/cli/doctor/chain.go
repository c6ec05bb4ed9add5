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
	nodesCheck     = "nodes' RPC"
	consensusCheck = "consensus"
)

func (x *examination) fixNodes() remedy.Advice {
	return remedy.New("check spec.chain.rpc, and read the node's log: %s", x.kubectl("logs POD"))
}

// checkNodes takes a census (a snapshot of every validator's pod, node, stake and signatures) through the API
// server, and reports on the nodes and on consensus.
func (x *examination) checkNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*live.Timeout)
	defer cancel()
	n := x.network.DeepCopy()
	for i := range n.Status.Roster {
		n.Status.Roster[i].Signing = false // query every node: a census only samples those that are recorded as signing
	}
	taker, err := live.Taker(ctx, x.session, n)
	switch {
	case errors.Is(err, live.ErrInsideOnly):
		x.add(consensusCheck, Unknown, x.plugin(remedy.Verify()), "%v", err)
		return
	case apierrors.IsForbidden(err):
		x.note(nodesCheck, Unknown, "%v", err)
		return
	case err != nil:
		x.add(nodesCheck, Failed, x.fixNodes(), "%s", step.Advice(err))
		x.checkHalt(ctx, nil, err)
		return
	}
	c, err := taker.Take(ctx, census.Options{})
	if err != nil {
		x.checkEachNode(ctx, taker, err)
		x.checkHalt(ctx, nil, err)
		return
	}
	taker.CompareAppHashes(ctx, c)
	var problems []string
	synced := 0
	fix := remedy.New("start the missing pods; their workloads show the cause: %s", x.kubectl("describe statefulsets,deployments"))
	for _, v := range c.Nodes() {
		switch ok, why := c.Synced(&v); {
		case !slices.Contains(x.desiredOrdinals(), x.order.ValidatorOf(v.Ordinal)), v.Elsewhere():
		case c.Unknown(v):
			x.note(nodesCheck, Unknown, "not checked for %s: %s", x.order.Name(v.Ordinal), c.Units.Each[v.Ordinal].Lacks)
		case ok:
			synced++
		case v.NodeErr != nil:
			problems = append(problems, x.describeNodeError(taker, v.Ordinal, v.NodeErr))
			fix = x.fixNodes()
		case v.Pod == nil:
			problems = append(problems, x.order.Pod(v.Ordinal)+" "+why)
		default:
			problems = append(problems, x.order.Pod(v.Ordinal)+" "+why)
			fix = x.fixNodes()
		}
	}
	x.addProblems(nodesCheck, fmt.Sprintf("%d nodes respond, at height %d", synced, c.Height), fix, problems)
	x.checkFollowers(c)
	x.checkWitnesses(c)
	x.checks = append(x.checks, Consensus(x.network, c, x.desiredOrdinals()))
	x.checkReadyPodDisks(ctx, c)
	x.checkHalt(ctx, c, nil)
	taker.ReadZones(ctx, c)
	x.checkFailureDomains(c.Placement())
}

// checkEachNode reports the nodes one by one, to explain why a census has failed.
func (x *examination) checkEachNode(ctx context.Context, taker *census.Taker, cause error) {
	nodes, errs := taker.Nodes(ctx, x.desiredOrdinals())
	var problems []string
	for _, o := range slices.Sorted(maps.Keys(errs)) {
		if apierrors.IsForbidden(errs[o]) {
			x.note(nodesCheck, Unknown, "you do not have permission to use pods/proxy")
			return
		}
		problems = append(problems, x.describeNodeError(taker, o, errs[o]))
	}
	fix := x.fixNodes()
	forget := remedy.New("if the nodes are meant to run a new chain: %s", x.plugin(remedy.ForgetChain()))
	if len(nodes) == 0 && errors.As(cause, new(*chain.IDError)) {
		fix = forget
	}
	x.addProblems(nodesCheck, fmt.Sprintf("%d nodes respond", len(nodes)), fix, problems)
	switch {
	case len(nodes) == 0:
	case errors.Is(cause, census.ErrReset):
		x.add(consensusCheck, Failed, forget, "%s", fault.Describe(cause).Summary)
	case errors.Is(cause, census.ErrNoWitness):
		x.add(consensusCheck, Failed, remedy.New("read the nodes' logs: %s", x.kubectl("logs POD")), "%s", step.Advice(cause))
	default:
		x.note(consensusCheck, Unknown, "%s", step.Advice(cause))
	}
}

func (x *examination) describeNodeError(taker *census.Taker, ordinal int, err error) string {
	address, parseErr := url.Parse(string(taker.Route(ordinal)))
	if parseErr != nil || fault.Is(err, fault.Config) { // for example, a node of another chain
		return x.order.Pod(ordinal) + ": " + step.Line(err)
	}
	return fmt.Sprintf("%s does not respond on port %s: %s", x.order.Pod(ordinal), address.Port(), step.Line(err))
}

// Consensus reports the findings for the chain and for the desired validators.
func Consensus(n *v1alpha1.ValidatorNetwork, c *census.Census, desired []int) Check {
	const maxFixes = 3
	x := &examination{network: n}
	chainFinding, nodeFindings := c.ChainFinding(n), c.Findings(n)
	var problems []string
	var fixes []remedy.Advice
	if chainFinding.State == census.Down {
		problems = append(problems, chainFinding.Message)
	}
	for _, o := range desired {
		if f := nodeFindings[o]; f.NeedsAttention() {
			problems = append(problems, c.Units.Order.Name(o)+" is not signing: "+f.Message)
			if !f.Command.Is(remedy.Doctor()) {
				fixes = append(fixes, x.fix(f))
			}
		}
	}
	// checkHalt gives the fix for a halted chain, so this check has only the fixes for validators.
	fix := cmp.Or(remedy.Join("; ", fixes[:min(len(fixes), maxFixes)]...), x.plugin(remedy.Status()))
	x.addProblems(consensusCheck, chainFinding.Message, fix, problems)
	return x.checks[0]
}
