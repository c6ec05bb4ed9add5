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

// Available reports whether the chain can rely on a validator while another one restarts: it is a
// member, it signs, and its pod is ready and not terminating. Commits alone show a lost pod only
// two or three blocks later. On a halted chain no validator is available.
func Available(c *census.Census, v census.Validator) bool {
	h := c.Health(v)
	return h.State == census.Healthy || h.Reason == census.ReasonMissesBlocks // a late vote still counts if the quorum needs it
}

// evictions returns how many concurrent evictions a PodDisruptionBudget allows when all pods are ready. Like the
// disruption controller, it rounds percentages up, and allows no eviction without a setting.
func evictions(b pdb.Budget, validators int) int {
	setting, pods := cmp.Or(b.MaxUnavailable, b.MinAvailable), max(b.Pods, validators)
	if setting == nil {
		return 0
	}
	n, err := intstr.GetScaledValueFromIntOrPercent(setting, pods, true)
	switch {
	case err != nil:
		return pods
	case b.MaxUnavailable != nil:
		return n
	}
	return max(pods-n, 0)
}

// RefuseDrain returns why the given PodDisruptionBudgets must not be open (allow evictions) at the same time;
// empty if they may. An eviction checks only a count in its own pod's budget, so each open budget is assumed to
// lose its strongest validators simultaneously.
//
// The pods in now may be newer than those in c. The text is stable for a given reason, because each change causes
// a write.
func RefuseDrain(n *v1alpha1.ValidatorNetwork, c *census.Census, now *workload.Units, open ...pdb.Budget) string {
	if why := refuseEveryDrain(n, c, now); why != "" {
		return why
	}
	var lost int64
	var choices [][]census.Validator
	for _, b := range open {
		members, pods := coveredMembers(b, c, now)
		if why := cmp.Or(refuseKeyChange(n, c, members), refuseRevisionChange(c, now, members)); why != "" {
			return why
		}
		allowed := evictions(b, len(pods))
		for range min(allowed, len(pods), checkedEvictions) {
			choices = append(choices, pods)
		}
		members = members[:min(len(members), allowed)]
		for _, v := range members {
			if !c.Power.MayStop(v.Power()) {
				return fmt.Sprintf("the chain would halt without %s", c.Title(v.Ordinal))
			}
			lost += v.Power()
		}
	}
	switch {
	case lost == 0 || c.Power.MayStop(lost):
		return refuseDrainCut(c, choices)
	case len(open) == 1:
		return "the budget allows more concurrent evictions than the chain can tolerate: set its maxUnavailable to 1"
	}
	return "the chain would halt if all open budgets were used concurrently"
}

// AffordsSurplus reports whether the chain would continue if each surplus pod allowed one extra eviction in its
// cluster.
func AffordsSurplus(n *v1alpha1.ValidatorNetwork, c *census.Census, surplus roster.Ordinals) bool {
	var open []pdb.Budget
	for cluster, pods := range c.Units.Order.ByCluster(surplus) {
		open = append(open, pdb.Budget{Cluster: cluster, Covers: labels.Everything(), MaxUnavailable: new(intstr.FromInt(len(pods)))})
	}
	return RefuseDrain(n, c, c.Units, open...) == ""
}

// refuseEveryDrain returns why no validator may be evicted at all.
func refuseEveryDrain(n *v1alpha1.ValidatorNetwork, c *census.Census, now *workload.Units) string {
	if c.Halted() {
		return "the chain is halted"
	}
	if unknown := now.Unknown(); len(unknown) > 0 {
		return fmt.Sprintf("cluster %s cannot be read, and its budgets may be open", now.Each[unknown[0]].Cluster)
	}
	if pending := network.InBlockingTransition(n); len(pending) > 0 {
		return fmt.Sprintf("%s has a pending %s", c.Title(pending[0]), strings.ToLower(string(network.Transition(n, pending[0]).Kind)))
	}
	for _, e := range n.Status.Roster {
		if e.InFlight != nil {
			return fmt.Sprintf("%s has a transaction in flight, which may change the consensus set", c.Title(int(e.Ordinal)))
		}
	}
	blocks := census.ProofBlocks(n)
	for _, v := range c.Nodes() {
		v.Pod = now.Each[v.Ordinal].Pod
		if c.Redundant(v) {
			return fmt.Sprintf("%s is not ready and synced, so its signer has fewer nodes", c.Title(v.Ordinal))
		}
		if v.Member != nil && (!Available(c, v) || !c.Proven(v.Identity.Address, workload.Started(v.Pod), blocks)) {
			return fmt.Sprintf("%s has not signed %s since its pod started", c.Title(v.Ordinal), Count(blocks, "block"))
		}
	}
	return ""
}

// coveredMembers returns the members of the consensus set whose pods the budget covers, the strongest
// first, and all validators whose pods it covers.
func coveredMembers(b pdb.Budget, c *census.Census, now *workload.Units) (members, pods []census.Validator) {
	for _, v := range c.Nodes() {
		pod := now.Each[v.Ordinal].Pod
		if pod != nil &&
			now.Each[v.Ordinal].Cluster == b.Cluster && b.Covers.Matches(labels.Set(pod.Labels)) {
			pods = append(pods, v)
			if v.Member != nil {
				members = append(members, v)
			}
		}
	}
	slices.SortStableFunc(members, func(a, b census.Validator) int { return cmp.Compare(b.Power(), a.Power()) })
	return members, pods
}

// refuseKeyChange names a validator whose evicted pod would come back without its key.
func refuseKeyChange(n *v1alpha1.ValidatorNetwork, c *census.Census, members []census.Validator) string {
	for _, v := range members {
		if f, found := c.KeyFinding(n, v); found {
			return fmt.Sprintf("%s must keep its pod: %s; %s", c.Title(v.Ordinal), f.Message, f.Next())
		}
	}
	return ""
}

// refuseRevisionChange names a validator whose evicted pod would come back with another revision:
// an older one below a partition, or an unproven template under OnDelete.
func refuseRevisionChange(c *census.Census, now *workload.Units, members []census.Validator) string {
	for _, v := range members {
		switch u := now.Each[v.Ordinal]; {
		case u.Unobserved:
			return fmt.Sprintf("the StatefulSet of %s has changed, and its controller has not observed the change yet", c.Title(v.Ordinal))
		case u.Next != u.Revision:
			return fmt.Sprintf("an eviction would change the revision of %s from %s to %s: run %s, or revert the template",
				c.Title(v.Ordinal), u.Revision, u.Next, remedy.Roll())
		}
	}
	return ""
}
