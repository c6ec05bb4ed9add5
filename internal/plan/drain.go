package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides whether the drain of a Kubernetes node may evict validators now. Package pdb uses the result to
// open a PodDisruptionBudget (allow evictions) or to close it.

// DrainBlocker returns why the chain cannot afford that the given PodDisruptionBudgets are open (allow evictions) at the same time;
// the zero value if it can. Kubernetes checks each budget separately, and counts pods, not voting power. So the function assumes
// the worst case: the strongest validators of all open budgets are evicted simultaneously. Whether each node would return is a
// question for package precondition.
//
// The parameter latest has the pods as they were last read, which can be later than observed.
//
// Waiting must not block a cluster upgrade forever. So while all validators sign, a single eviction is allowed if the
// chain could never spare that validator, and after connectivityPatience if it would disconnect the others.
func DrainBlocker(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.NodeStates, open ...pdb.Budget) diag.Finding {
	risk := evictionRisk(vnet, observed, latest, open...)
	_, unavailability := unavailableNodes(vnet, observed, latest)
	if risk == "" || len(open) != 1 || unavailability != "" || globalDrainBlocker(vnet, observed, latest) != "" {
		return diag.Finding{Message: risk}
	}
	members, pods := coveredMembers(open[0], observed, latest)
	var powers []int64
	for _, member := range members {
		powers = append(powers, member.Power())
	}
	if min(open[0].AllowedEvictions(), len(pods)) != 1 || surplusBlocker(observed, latest, pods) != "" {
		if limit := open[0].LimitFinding(powers, observed.Power.Total); limit.Severity != diag.OK {
			return limit
		}
		return diag.Finding{Message: risk}
	}
	strongest := cmp.Or(powers...)
	keepsQuorumAmong := func(total int64) bool { return quorum.Power{Total: total, Live: total}.KeepsQuorumIfStopped(strongest) }
	jailed, jailedPower := jailedMembers(observed)
	switch {
	case observed.Power.KeepsQuorumIfStopped(strongest) && open[0].ClosedFor >= connectivityPatience, !keepsQuorumAmong(observed.Power.Total + jailedPower):
		return diag.Finding{}
	case !keepsQuorumAmong(observed.Power.Total):
		return diag.New(diag.NodeDrains, diag.Warning, "%s while %s is jailed", risk, fault.JoinNames(jailed)).
			WithAdvice(remedy.New("restore the margin: %s", remedy.Unjail(jailed[0])))
	}
	return diag.Finding{Message: risk}
}

// connectivityPatience is how long an eviction waits for the nodes to find other peers.
const connectivityPatience = 10 * time.Minute

// jailedMembers returns the validators that an unjailing would return to the consensus set, and the power that they would add.
func jailedMembers(observed *census.Census) (names []string, power int64) {
	layout := observed.NodeStates.Layout
	for _, validator := range observed.Validators {
		if validator.StakingRecord.Status == chain.Jailed && validator.SetEntry == nil && !validator.HasMovedKey() && !layout.IsRetiredOrSkipped(validator.Ordinal) {
			names, power = append(names, layout.Name(validator.Ordinal)), power+max(1, validator.StakingRecord.Power)
		}
	}
	return names, power
}

// evictionRisk returns why the evictions under the open budgets could halt the chain; empty if they cannot.
func evictionRisk(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.NodeStates, open ...pdb.Budget) string {
	if reason := globalDrainBlocker(vnet, observed, latest); reason != "" {
		return reason
	}
	var lostPower int64
	var evictionCandidates [][]census.Validator
	// A validator with a local volume stays down until its drain has ended, so that drain must be able to evict followers.
	unavailable, unavailability := unavailableNodes(vnet, observed, latest)
	if unavailability != "" && !coverOnlyFollowers(open, observed, latest) {
		return unavailability
	}
	for _, node := range unavailable {
		evictionCandidates = append(evictionCandidates, []census.Validator{node})
	}
	for _, budget := range open {
		members, pods := coveredMembers(budget, observed, latest)
		if reason := surplusBlocker(observed, latest, pods); reason != "" {
			return reason
		}
		for _, node := range pods { // an unready follower may still relay, and its eviction need not use up the budget
			if node.IsFollower() && !workload.IsReady(latest.ByOrdinal[node.Ordinal].Pod) {
				evictionCandidates = append(evictionCandidates, []census.Validator{node})
			}
		}
		allowed := budget.AllowedEvictions()
		for range min(allowed, len(pods), maxCheckedEvictions) {
			evictionCandidates = append(evictionCandidates, pods)
		}
		for _, validator := range members[:min(len(members), allowed)] {
			if !observed.Power.KeepsQuorumIfStopped(validator.Power()) {
				return fmt.Sprintf("the chain would halt without %s", observed.DisplayName(validator.Ordinal))
			}
			lostPower += validator.Power()
		}
	}
	if lostPower == 0 || observed.Power.KeepsQuorumIfStopped(lostPower) {
		return connectivityBlocker(observed, evictionCandidates)
	}
	return "the chain would halt if all allowed evictions took place concurrently"
}

// surplusBlocker returns a reason while a budget counts a pod that its workload no longer expects. See ToleratesSurplusEvictions.
func surplusBlocker(observed *census.Census, latest *workload.NodeStates, pods []census.Validator) string {
	for _, node := range pods {
		if state := latest.ByOrdinal[node.Ordinal]; !state.ExpectsPod && state.TemplateRevision != "" && workload.IsReady(state.Pod) {
			return "a scale-down has yet to remove the pod of " + observed.DisplayName(node.Ordinal)
		}
	}
	return ""
}

// ToleratesSurplusEvictions reports whether the chain would continue if one validator were evicted for each surplus
// pod. A surplus pod is a pod that a scale-down is about to remove. After the scale-down, a PodDisruptionBudget expects
// fewer pods, but counts the surplus pod as healthy until it terminates. Each surplus pod therefore allows one extra
// eviction in its cluster.
func ToleratesSurplusEvictions(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, surplus roster.Ordinals) bool {
	var open []pdb.Budget
	for cluster, pods := range observed.NodeStates.Layout.GroupByCluster(surplus) {
		budget := pdb.NewBudget(policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(int32(len(pods))))}, labels.Everything(), len(pods))
		budget.Cluster = cluster
		open = append(open, budget)
	}
	return evictionRisk(vnet, observed, observed.NodeStates, open...) == ""
}

// globalDrainBlocker returns why no pod may be evicted at all.
func globalDrainBlocker(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.NodeStates) string {
	if observed.IsHalted() {
		return "the chain is halted"
	}
	if unknown := latest.UnreadableNodes(); len(unknown) > 0 {
		return fmt.Sprintf("cluster %s cannot be read, and its budgets may be open", latest.ByOrdinal[unknown[0]].Cluster)
	}
	if pending := network.NodesInBlockingTransition(vnet); len(pending) > 0 {
		return fmt.Sprintf("%s has a pending %s", observed.DisplayName(pending[0]), strings.ToLower(string(network.TransitionOf(vnet, pending[0]).Kind)))
	}
	for _, entry := range vnet.Status.Roster {
		if entry.InFlight != nil {
			return fmt.Sprintf("%s has a transaction in flight, which may change the consensus set", observed.DisplayName(int(entry.Ordinal)))
		}
	}
	return ""
}

// unavailableNodes returns the validators' nodes on which the chain cannot rely, and describes the first.
func unavailableNodes(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.NodeStates) (nodes []census.Validator, first string) {
	requiredBlocks := census.RequiredSignedBlocks(vnet)
	for _, node := range observed.AllNodes() {
		node.Pod = latest.ByOrdinal[node.Ordinal].Pod
		switch name := observed.DisplayName(node.Ordinal); {
		case observed.IsDownButCovered(node):
			first = cmp.Or(first, name+" is not ready and synced, so its signer has fewer nodes")
		case node.SetEntry == nil:
			continue
		case node.Pod != nil && node.Pod.DeletionTimestamp == nil && !workload.IsReady(node.Pod):
			first = cmp.Or(first, "the pod of "+name+" is not ready")
		case !observed.IsAvailable(node) || !observed.HasSignedSinceStart(node.Identity.Address, workload.StartedAt(node.Pod), requiredBlocks):
			first = cmp.Or(first, name+" has not signed "+CountNoun(requiredBlocks, "block")+" since its pod started")
		default:
			continue
		}
		nodes = append(nodes, node)
	}
	return nodes, first
}

func coverOnlyFollowers(budgets []pdb.Budget, observed *census.Census, latest *workload.NodeStates) bool {
	return len(budgets) > 0 && !slices.ContainsFunc(budgets, func(budget pdb.Budget) bool {
		_, pods := coveredMembers(budget, observed, latest)
		return len(pods) == 0 || slices.ContainsFunc(pods, func(node census.Validator) bool { return !roster.IsFollower(node.Ordinal) })
	})
}

// coveredMembers returns the chain nodes whose pods a budget selects. pods has all of them. members has those in the
// consensus set, sorted by descending voting power.
func coveredMembers(budget pdb.Budget, observed *census.Census, latest *workload.NodeStates) (members, pods []census.Validator) {
	for _, validator := range observed.AllNodes() {
		pod := latest.ByOrdinal[validator.Ordinal].Pod
		if pod != nil &&
			latest.ByOrdinal[validator.Ordinal].Cluster == budget.Cluster && budget.Selector.Matches(labels.Set(pod.Labels)) {
			pods = append(pods, validator)
			if validator.SetEntry != nil {
				members = append(members, validator)
			}
		}
	}
	slices.SortStableFunc(members, func(a, b census.Validator) int { return cmp.Compare(b.Power(), a.Power()) })
	return members, pods
}

// CoveredNodes returns the chain nodes whose pods a budget selects.
func CoveredNodes(budget pdb.Budget, observed *census.Census, latest *workload.NodeStates) []census.Validator {
	_, pods := coveredMembers(budget, observed, latest)
	return pods
}
