package pdb

import (
	"cmp"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// Budget describes a PodDisruptionBudget as the user has configured it, also while the guard keeps it closed.
type Budget struct {
	Name     string
	Selector labels.Selector
	// Cluster is the Kubernetes cluster of the budget; empty if the network runs in a single cluster.
	Cluster string
	// Pods is how many pods the budget covers. It may include pods that are not the network's.
	Pods int
	// ClosedFor is how long the guard has kept the budget closed.
	ClosedFor time.Duration

	setting
	// allowOne changes the limit so that it allows one eviction.
	allowOne remedy.Command
}

// NewBudget returns an open budget that covers so many pods.
func NewBudget(spec policyv1.PodDisruptionBudgetSpec, selector labels.Selector, pods int) Budget {
	return Budget{Selector: selector, Pods: pods, setting: settingOf(spec)}
}

// AllowedEvictions returns how many pods the budget lets go at once when all are ready. Like the disruption controller, it rounds
// percentages up, and allows no eviction without a limit.
func (b Budget) AllowedEvictions() int {
	if !b.hasLimit() {
		return 0
	}
	count, err := intstr.GetScaledValueFromIntOrPercent(cmp.Or(b.MaxUnavailable, b.MinAvailable), b.Pods, true)
	switch {
	case err != nil:
		return b.Pods
	case b.MaxUnavailable != nil:
		return min(count, b.Pods)
	}
	return max(b.Pods-count, 0)
}

// LimitFinding reports a limit under which no drain can succeed, although every validator signs. powers has the voting power of each
// covered member of the consensus set, in descending order, and total is that of the whole set.
func (b Budget) LimitFinding(powers []int64, total int64) diag.Finding {
	allowed := b.AllowedEvictions()
	var lost int64
	for _, power := range powers[:min(allowed, len(powers))] {
		lost += power
	}
	finding := diag.Finding{}
	switch {
	case allowed == 0 && b.Pods > 0:
		finding = diag.New(diag.NodeDrains, diag.Failed, "PodDisruptionBudget %s allows no eviction, so no drain can succeed", b.Name)
	case allowed > 1 && lost > 0 && !(quorum.Power{Total: total, Live: total}).KeepsQuorumIfStopped(lost):
		finding = diag.New(diag.NodeDrains, diag.Failed,
			"PodDisruptionBudget %s allows %d concurrent evictions, which would halt the chain, so it stays closed and no drain can succeed", b.Name, allowed)
	default:
		return finding
	}
	return finding.WithAdvice(remedy.New("allow one eviction, also in its manifest: %s", b.allowOne))
}

// allowOneCommand returns the command that sets a budget's limit to one eviction. pods are those that it covers.
func allowOneCommand(object *policyv1.PodDisruptionBudget, original setting, pods []podInfo) remedy.Command {
	one := setting{MaxUnavailable: new(intstr.FromInt32(1))}
	if !haveReplicas(pods) {
		one = allButOneOf(pods)
	}
	patch := settingPatch(setting{MinAvailable: original.MinAvailable, MaxUnavailable: original.MaxUnavailable}, one)
	return edit.Kubectl("PodDisruptionBudget", object, "patch pdb %s --type=merge -p %s", object.Name, operation.ShellJoin(string(patch.encode())))
}

func allButOneOf(pods []podInfo) setting {
	return setting{MinAvailable: new(intstr.FromInt32(int32(len(pods) - 1)))}
}
