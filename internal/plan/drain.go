package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides whether the drain of a Kubernetes node may evict validators now. Package pdb uses the result to
// open a PodDisruptionBudget (allow evictions) or to close it.

// IsAvailable reports whether the chain can rely on a validator while another validator restarts. The validator must be
// in the consensus set and sign, and its pod must be ready and not terminating. The pod is checked because commits show
// a lost pod only two or three blocks later. On a halted chain no validator is available.
func Available(observed *census.Census, validator census.Validator) bool {
	health := observed.Health(validator)
	return health.State == census.Healthy || health.Reason == census.ReasonMissesBlocks // a late vote still counts if the quorum needs it
}

// allowedEvictions returns how many concurrent evictions a PodDisruptionBudget allows when all pods are ready. Like the
// disruption controller, it rounds percentages up, and allows no eviction without a setting.
func evictions(budget pdb.Budget, validators int) int {
	setting, pods := cmp.Or(budget.MaxUnavailable, budget.MinAvailable), max(budget.Pods, validators)
	if setting == nil {
		return 0
	}
	count, err := intstr.GetScaledValueFromIntOrPercent(setting, pods, true)
	switch {
	case err != nil:
		return pods
	case budget.MaxUnavailable != nil:
		return count
	}
	return max(pods-count, 0)
}

// DrainBlocker returns why the given PodDisruptionBudgets must not be open (allow evictions) at the same time; empty if
// they may. An eviction checks only a count in its own pod's budget, so each open budget is assumed to lose its
// strongest validators simultaneously.
//
// The pods in latest may be newer than the pods in observed. The text contains nothing that changes from block to
// block, because the caller writes every new text into the budget.
func RefuseDrain(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.Units, open ...pdb.Budget) string {
	if reason := refuseEveryDrain(vnet, observed, latest); reason != "" {
		return reason
	}
	var lostPower int64
	var evictionCandidates [][]census.Validator
	for _, budget := range open {
		members, pods := coveredMembers(budget, observed, latest)
		if reason := cmp.Or(refuseKeyChange(vnet, observed, members), refuseRevisionChange(observed, latest, members)); reason != "" {
			return reason
		}
		allowed := evictions(budget, len(pods))
		for range min(allowed, len(pods), checkedEvictions) {
			evictionCandidates = append(evictionCandidates, pods)
		}
		members = members[:min(len(members), allowed)]
		for _, validator := range members {
			if !observed.Power.MayStop(validator.Power()) {
				return fmt.Sprintf("the chain would halt without %s", observed.Title(validator.Ordinal))
			}
			lostPower += validator.Power()
		}
	}
	switch {
	case lostPower == 0 || observed.Power.MayStop(lostPower):
		return refuseDrainCut(observed, evictionCandidates)
	case len(open) == 1:
		return "the budget allows more concurrent evictions than the chain can tolerate: set its maxUnavailable to 1"
	}
	return "the chain would halt if all open budgets were used concurrently"
}

// ToleratesSurplusEvictions reports whether the chain would continue if one validator were evicted for each surplus
// pod. A surplus pod runs without being needed. A PodDisruptionBudget still counts it as healthy, and so allows one
// extra eviction in its cluster.
func AffordsSurplus(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, surplus roster.Ordinals) bool {
	var open []pdb.Budget
	for cluster, pods := range observed.Units.Order.ByCluster(surplus) {
		open = append(open, pdb.Budget{Cluster: cluster, Covers: labels.Everything(), MaxUnavailable: new(intstr.FromInt(len(pods)))})
	}
	return RefuseDrain(vnet, observed, observed.Units, open...) == ""
}

// globalDrainBlocker returns why no validator may be evicted at all.
func refuseEveryDrain(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.Units) string {
	if observed.Halted() {
		return "the chain is halted"
	}
	if unknown := latest.Unknown(); len(unknown) > 0 {
		return fmt.Sprintf("cluster %s cannot be read, and its budgets may be open", latest.Each[unknown[0]].Cluster)
	}
	if pending := network.InBlockingTransition(vnet); len(pending) > 0 {
		return fmt.Sprintf("%s has a pending %s", observed.Title(pending[0]), strings.ToLower(string(network.Transition(vnet, pending[0]).Kind)))
	}
	for _, entry := range vnet.Status.Roster {
		if entry.InFlight != nil {
			return fmt.Sprintf("%s has a transaction in flight, which may change the consensus set", observed.Title(int(entry.Ordinal)))
		}
	}
	requiredBlocks := census.ProofBlocks(vnet)
	for _, node := range observed.Nodes() {
		node.Pod = latest.Each[node.Ordinal].Pod
		if observed.Redundant(node) {
			return fmt.Sprintf("%s is not ready and synced, so its signer has fewer nodes", observed.Title(node.Ordinal))
		}
		if node.Member != nil && (!Available(observed, node) || !observed.Proven(node.Identity.Address, workload.Started(node.Pod), requiredBlocks)) {
			return fmt.Sprintf("%s has not signed %s since its pod started", observed.Title(node.Ordinal), Count(requiredBlocks, "block"))
		}
	}
	return ""
}

// coveredMembers returns the members of the consensus set whose pods the budget covers, the strongest
// first, and all validators whose pods it covers.
func coveredMembers(budget pdb.Budget, observed *census.Census, latest *workload.Units) (members, pods []census.Validator) {
	for _, validator := range observed.Nodes() {
		pod := latest.Each[validator.Ordinal].Pod
		if pod != nil &&
			latest.Each[validator.Ordinal].Cluster == budget.Cluster && budget.Covers.Matches(labels.Set(pod.Labels)) {
			pods = append(pods, validator)
			if validator.Member != nil {
				members = append(members, validator)
			}
		}
	}
	slices.SortStableFunc(members, func(a, budget census.Validator) int { return cmp.Compare(budget.Power(), a.Power()) })
	return members, pods
}

// keyChangeBlocker returns a reason if one of the members would come back from an eviction without its staked key;
// otherwise "".
func refuseKeyChange(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, members []census.Validator) string {
	for _, validator := range members {
		if finding, found := observed.KeyFinding(vnet, validator); found {
			return fmt.Sprintf("%s must keep its pod: %s; %s", observed.Title(validator.Ordinal), finding.Message, finding.Next())
		}
	}
	return ""
}

// revisionChangeBlocker returns a reason if one of the members would come back from an eviction with another revision;
// otherwise "". That revision is an older revision below a partition, or an untested template under OnDelete.
func refuseRevisionChange(observed *census.Census, latest *workload.Units, members []census.Validator) string {
	for _, validator := range members {
		switch state := latest.Each[validator.Ordinal]; {
		case state.Unobserved:
			return fmt.Sprintf("the StatefulSet of %s has changed, and its controller has not observed the change yet",
				observed.Title(validator.Ordinal))
		case state.Next != state.Revision:
			return fmt.Sprintf("an eviction would change the revision of %s from %s to %s: run %s, or revert the template",
				observed.Title(validator.Ordinal), state.Revision, state.Next, remedy.Roll())
		}
	}
	return ""
}
