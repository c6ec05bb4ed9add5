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
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// chainNodeAdvice returns the advice for a chain node that does not respond.
func (e *examination) chainNodeAdvice(ordinal int) remedy.Advice {
	pod := e.layout.PodName(ordinal)
	if e.workloads != nil && e.workloads.ByOrdinal[ordinal].Pod != nil {
		pod = e.workloads.ByOrdinal[ordinal].Pod.Name
	}
	return remedy.New("check spec.chain.rpc, and read the node's log: %s", e.kubectlCommandFor(ordinal, "logs %s", pod))
}

// checkChainNodes checks that the chain nodes respond and are synced, and that the validators sign. It takes a census (the current state of
// every validator's pod, chain node, stake and signatures) through the API server, and passes it on to the other checks that need live data.
func (e *examination) checkChainNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*live.Timeout)
	defer cancel()
	n := e.network.DeepCopy()
	for i := range n.Status.Roster {
		n.Status.Roster[i].Signing = false // makes the census query every chain node, and not only a sample of the signing ones
	}
	collector, err := live.Taker(ctx, e.session, n)
	switch {
	case errors.Is(err, live.ErrInsideOnly):
		e.reportWithFix(diag.Consensus, diag.Unknown, e.pluginCommand(remedy.Verify()), "%v", err)
		return
	case apierrors.IsForbidden(err):
		e.report(diag.NodeRPC, diag.Unknown, "%v", err)
		return
	case err != nil:
		e.reportWithFix(diag.NodeRPC, diag.Failed, e.chainNodeAdvice(e.layout.FirstOrdinal()), "%s", step.ErrorAdvice(err))
		e.checkChainHalt(ctx, nil, err)
		return
	}
	observed, err := collector.TakeCensus(ctx, census.Options{})
	if err != nil {
		e.checkEachChainNode(ctx, collector, err)
		e.checkChainHalt(ctx, nil, err)
		return
	}
	collector.CompareAppHashes(ctx, observed)
	var problems []string
	syncedCount := 0
	fix := remedy.New("start the missing pods; their workloads show the cause: %s", e.kubectlCommand("describe statefulsets,deployments"))
	for _, node := range observed.AllNodes() {
		switch isSynced, reason := observed.IsSynced(&node); {
		case !slices.Contains(e.desiredOrdinals(), e.layout.ValidatorOf(node.Ordinal)), node.HasMovedKey():
		case observed.IsPodUnknown(node):
			e.report(diag.NodeRPC, diag.Unknown, "not checked for %s: %s", e.layout.Name(node.Ordinal), observed.NodeStates.ByOrdinal[node.Ordinal].NoPodReason)
		case isSynced:
			syncedCount++
		case node.NodeErr != nil:
			problems = append(problems, e.describeNodeError(collector, node.Ordinal, node.NodeErr))
			fix = e.chainNodeAdvice(node.Ordinal)
		case node.Pod == nil:
			problems = append(problems, e.layout.PodName(node.Ordinal)+" "+reason)
		default:
			problems = append(problems, e.layout.PodName(node.Ordinal)+" "+reason)
			fix = e.chainNodeAdvice(node.Ordinal)
		}
	}
	e.reportProblems(diag.NodeRPC, fmt.Sprintf("%d nodes respond, at height %d", syncedCount, observed.Height), fix, problems)
	e.checkFollowers(observed)
	e.checkWitnesses(observed)
	e.checks = append(e.checks, Consensus(e.network, observed, e.desiredOrdinals()))
	e.snapshot.Census = observed
	e.checkChainHalt(ctx, observed, nil)
	collector.ReadZones(ctx, observed)
	e.checkFailureDomains(observed.Placement())
}

// checkEachChainNode queries and reports the chain nodes one by one, to explain why the census has failed with censusErr.
func (e *examination) checkEachChainNode(ctx context.Context, collector *census.Collector, censusErr error) {
	nodes, errs := collector.QueryNodeStatus(ctx, e.desiredOrdinals())
	var problems []string
	for _, ordinal := range slices.Sorted(maps.Keys(errs)) {
		if apierrors.IsForbidden(errs[ordinal]) {
			e.report(diag.NodeRPC, diag.Unknown, "you do not have permission to use pods/proxy")
			return
		}
		problems = append(problems, e.describeNodeError(collector, ordinal, errs[ordinal]))
	}
	fix := e.chainNodeAdvice(e.layout.FirstOrdinal())
	if len(errs) > 0 {
		fix = e.chainNodeAdvice(slices.Min(slices.Collect(maps.Keys(errs))))
	}
	forgetChainAdvice := remedy.New("if the nodes are meant to run a new chain: %s", e.pluginCommand(remedy.ForgetChain()))
	if len(nodes) == 0 && errors.As(censusErr, new(*chain.WrongChainError)) {
		fix = forgetChainAdvice
	}
	e.reportProblems(diag.NodeRPC, fmt.Sprintf("%d nodes respond", len(nodes)), fix, problems)
	switch {
	case len(nodes) == 0:
	case errors.Is(censusErr, census.ErrReset):
		e.reportWithFix(diag.Consensus, diag.Failed, forgetChainAdvice, "%s", fault.Describe(censusErr).Summary)
	case errors.Is(censusErr, census.ErrNoConsensusData):
		e.reportWithFix(diag.Consensus, diag.Failed, fix, "%s", step.ErrorAdvice(censusErr))
	default:
		e.report(diag.Consensus, diag.Unknown, "%s", step.ErrorAdvice(censusErr))
	}
}

func (e *examination) describeNodeError(collector *census.Collector, ordinal int, err error) string {
	address, parseErr := url.Parse(string(collector.EndpointOverride(ordinal)))
	if parseErr != nil || fault.HasCode(err, fault.Config) { // for example, a node of another chain
		return e.layout.PodName(ordinal) + ": " + step.ErrorLine(err)
	}
	return fmt.Sprintf("%s does not respond on port %s: %s", e.layout.PodName(ordinal), address.Port(), step.ErrorLine(err))
}

// Consensus returns the check of whether the chain produces blocks and the desired validators sign. desired has the
// ordinals of the desired validators.
func Consensus(n *v1alpha1.ValidatorNetwork, observed *census.Census, desired []int) diag.Finding {
	const maxFixes = 3
	e := &examination{network: n}
	chainFinding, nodeFindings := network.EvaluateHealth(n, observed, verdict.Options{}).Chain, observed.Findings(n)
	var problems []string
	var fixes []remedy.Advice
	if chainFinding.Severity == diag.Failed {
		problems = append(problems, chainFinding.Message)
	}
	for _, ordinal := range desired {
		if finding := nodeFindings[ordinal]; census.NeedsAttention(finding) {
			problems = append(problems, observed.NodeStates.Layout.Name(ordinal)+" is not signing: "+finding.Message)
			if !finding.Command.HasSameTypeAndName(remedy.Doctor()) {
				fixes = append(fixes, e.adviceForFinding(finding))
			}
		}
	}
	// checkChainHalt gives the advice for a halted chain, so this check has only the advice for individual validators.
	fix := cmp.Or(remedy.Join("; ", fixes[:min(len(fixes), maxFixes)]...), e.pluginCommand(remedy.Status()))
	e.reportProblems(diag.Consensus, chainFinding.Message, fix, problems)
	return e.checks[0]
}
