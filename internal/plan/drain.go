package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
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
func IsAvailable(observed *census.Census, validator census.Validator) bool {
	health := observed.Health(validator)
	// A validator that misses some blocks counts too. Its votes are late, but a block that needs its vote waits for it.
	return health.State == census.Healthy || health.Reason == census.ReasonMissesBlocks
}

// allowedEvictions returns how many concurrent evictions a PodDisruptionBudget allows when all pods are ready. Like the
// disruption controller, it rounds percentages up, and allows no eviction without a setting.
func allowedEvictions(budget pdb.Budget, validators int) int {
	setting, pods := cmp.Or(budget.MaxUnavailable, budget.MinAvailable), max(budget.ExpectedPods, validators)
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
// that is safe. Kubernetes checks each budget separately, and counts pods, not voting power. So the function assumes
// the worst case: the strongest validators of all open budgets are evicted simultaneously.
//
// The parameter latest has the pods as they were last read, which can be later than observed. The returned text
// contains nothing that changes from block to block, because the caller updates the budget whenever the text changes.
//
// Waiting must not block a cluster upgrade forever. So while all validators sign, a single eviction is allowed if the
// chain could never spare that validator, and after connectivityPatience if it would disconnect the others.
func DrainBlocker(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, latest *workload.NodeStates, open ...pdb.Budget) string {
	reason := evictionRisk(vnet, observed, latest, open...)
	if reason == "" || len(open) != 1 {
		return reason
	}
	members, pods := coveredMembers(open[0], observed, latest)
	_, unavailability := unavailableNodes(vnet, observed, latest)
	if allowed := allowedEvictions(open[0], len(pods)); min(allowed, len(pods)) != 1 || unavailability != "" ||
		cmp.Or(globalDrainBlocker(vnet, observed, latest), keyChangeBlocker(vnet, observed, members), revisionChangeBlocker(observed, latest, members)) != "" {
		return reason
	}
	var strongest int64
	if len(members) > 0 {
		strongest = members[0].Power()
	}
	allSigning := quorum.Power{Total: observed.Power.Total, Live: observed.Power.Total}
	if !allSigning.KeepsQuorumIfStopped(strongest) || observed.Power.KeepsQuorumIfStopped(strongest) && open[0].ClosedFor >= connectivityPatience {
		return ""
	}
	return reason
}

// connectivityPatience is how long an eviction waits for the nodes to find other peers.
const connectivityPatience = 10 * time.Minute

// evictionRisk returns why the evictions under the open budgets could halt the chain or harm a validator; empty if they cannot.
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
		if reason := cmp.Or(keyChangeBlocker(vnet, observed, members), revisionChangeBlocker(observed, latest, members)); reason != "" {
			return reason
		}
		allowed := allowedEvictions(budget, len(pods))
		for range min(allowed, len(pods), maxCheckedEvictions) {
			evictionCandidates = append(evictionCandidates, pods)
		}
		members = members[:min(len(members), allowed)]
		for _, validator := range members {
			if !observed.Power.KeepsQuorumIfStopped(validator.Power()) {
				return fmt.Sprintf("the chain would halt without %s", observed.DisplayName(validator.Ordinal))
			}
			lostPower += validator.Power()
		}
	}
	switch {
	case lostPower == 0 || observed.Power.KeepsQuorumIfStopped(lostPower):
		return connectivityBlocker(observed, evictionCandidates)
	case len(open) == 1:
		return "the budget allows more concurrent evictions than the chain can tolerate: set its maxUnavailable to 1"
	}
	return "the chain would halt if all open budgets were used concurrently"
}

// ToleratesSurplusEvictions reports whether the chain would continue if one validator were evicted for each surplus
// pod. A surplus pod is a pod that a scale-down is about to remove. After the scale-down, a PodDisruptionBudget expects
// fewer pods, but counts the surplus pod as healthy until it terminates. Each surplus pod therefore allows one extra
// eviction in its cluster.
func ToleratesSurplusEvictions(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, surplus roster.Ordinals) bool {
	var open []pdb.Budget
	for cluster, pods := range observed.NodeStates.Layout.GroupByCluster(surplus) {
		open = append(open, pdb.Budget{Cluster: cluster, Selector: labels.Everything(), MaxUnavailable: new(intstr.FromInt32(int32(len(pods))))})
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
		case node.SetEntry != nil &&
			(!IsAvailable(observed, node) || !observed.HasSignedSinceStart(node.Identity.Address, workload.StartedAt(node.Pod), requiredBlocks)):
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

// keyChangeBlocker returns a reason if one of the members would come back from an eviction without its staked key;
// otherwise "".
func keyChangeBlocker(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, members []census.Validator) string {
	for _, validator := range members {
		if finding, found := observed.KeyFinding(vnet, validator); found {
			return fmt.Sprintf("%s must keep its pod: %s; %s", observed.DisplayName(validator.Ordinal), finding.Message, finding.FullAdvice())
		}
	}
	return ""
}

// revisionChangeBlocker returns a reason if one of the members would come back from an eviction with another revision;
// otherwise "". A StatefulSet with a partition can recreate the pod from an older revision, and a StatefulSet with the
// OnDelete strategy can recreate it from an untested template.
func revisionChangeBlocker(observed *census.Census, latest *workload.NodeStates, members []census.Validator) string {
	for _, validator := range members {
		switch state := latest.ByOrdinal[validator.Ordinal]; {
		case state.HasUnobservedChange:
			return fmt.Sprintf("the StatefulSet of %s has changed, and its controller has not observed the change yet",
				observed.DisplayName(validator.Ordinal))
		case state.NextPodRevision != state.PodRevision:
			return fmt.Sprintf("an eviction would change the revision of %s from %s to %s: run %s, or revert the template",
				observed.DisplayName(validator.Ordinal), state.PodRevision, state.NextPodRevision, remedy.Roll())
		}
	}
	return ""
}
