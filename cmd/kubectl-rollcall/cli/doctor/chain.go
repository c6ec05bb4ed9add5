package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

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
	x.consensus(c)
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

// consensus reports the health verdicts on the chain and on the desired validators.
func (x *examination) consensus(c *census.Census) {
	var problems []string
	health := c.ChainHealth()
	if health.State == census.Down {
		problems = append(problems, health.Message)
	}
	fix := remedy.New("%s, and read the logs of the validators that are not signing", x.plugin(remedy.Status()))
	for _, v := range c.Validators {
		h, name := c.Health(c.Serving(v)), x.order.Name(v.Ordinal)
		if !slices.Contains(x.ordinals(), v.Ordinal) || !live.NeedsAttention(h) {
			continue
		}
		problems = append(problems, name+" is not signing: "+h.Message)
		// On a halted chain no block shows which side is right, and the diagnosis has the remedy.
		if h.Reason == census.ReasonDiverged && !c.Halted() {
			fix = remedy.New("compare its binary and settings with the other nodes', then replace its data: %s", x.plugin(remedy.Resync(name)))
		}
	}
	x.addProblems(checkConsensus, health.Message, fix, problems)
}
