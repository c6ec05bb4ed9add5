package pdb

import (
	"cmp"
	"context"
	"slices"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/redact"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// This file reports the budgets under which a drain does not wait for the chain, and those under which it never ends.

// Gaps returns the reasons why a drain can evict validators without waiting for the chain, other than a budget that Ensure would create.
func (c *Coverage) Gaps(ctx context.Context) (gaps []diag.Finding) {
	annotate := func(name, change string) remedy.Command {
		return remedy.Kubectl("annotate pdb %s %s%s", name, v1alpha1.DrainGuardAnnotation, change).InNamespace(c.clients.Namespace)
	}
	for _, name := range c.shared {
		gaps = append(gaps, diag.New(diag.NodeDrains, diag.Failed,
			"PodDisruptionBudget %s also covers other pods, so Rollcall does not guard it, and a drain does not wait for the chain", name).
			WithAdvice(remedy.New("limit its selector to the network's pods, or let the other pods wait too: %s", annotate(name, "=on"))))
	}
	if !c.isOff() && len(c.uncoveredPods(validatorRole)) > 0 && c.desiredSpec(validatorRole) == nil {
		gaps = append(gaps, diag.New(diag.NodeDrains, diag.Failed,
			"no label distinguishes the validators' pods from other pods, so they have no PodDisruptionBudget, and a drain can halt the chain").
			WithAdvice(remedy.Text("give the validators' pods a common label that no other pod has")))
	}
	for _, b := range c.states(c.Guarded) {
		if b.isGuardOff() {
			gaps = append(gaps, diag.New(diag.NodeDrains, diag.Warning, "the guard of PodDisruptionBudget %s is off, so a drain does not wait for the chain", b.Name).
				WithAdvice(remedy.New("after the drain: %s", annotate(b.Name, "-"))))
		} else if denial := c.dryRunClosing(ctx, b); denial != nil {
			gaps = append(gaps, diag.New(diag.NodeDrains, diag.Failed,
				"PodDisruptionBudget %s cannot be closed, so a drain does not wait for the chain: %s", b.Name, redact.Line(denial.Error())).
				WithAdvice(remedy.Text("exempt the budget from that policy, which must accept it without minAvailable and maxUnavailable")))
		}
	}
	return gaps
}

// dryRunClosing returns the error with which admission control denies the closing of an open budget.
func (c *Coverage) dryRunClosing(ctx context.Context, b *budgetState) error {
	if b.closure != nil {
		return nil
	}
	_, err := c.clients.Kube.PolicyV1().PodDisruptionBudgets(b.Namespace).Patch(ctx, b.Name, types.MergePatchType, settingPatch(b.original.setting, setting{}).encode(),
		metav1.PatchOptions{FieldManager: fieldmanager.RollcallName, DryRun: []string{metav1.DryRunAll}})
	if !kube.IsAdmissionDenial(err) {
		return nil
	}
	return err
}

// states describes the named budgets. It omits those with an unreadable record, which the guard reports.
func (c *Coverage) states(names []string) (all []*budgetState) {
	for i := range c.budgets {
		if !slices.Contains(names, c.budgets[i].Name) {
			continue
		}
		if b, err := c.stateOf(&c.budgets[i], ""); err == nil {
			all = append(all, b)
		}
	}
	return all
}

// ConsensusSet has the voting power of a chain.
type ConsensusSet struct {
	// PowerByPod has the members that run in the cluster of a Coverage.
	PowerByPod map[string]int64
	Total      int64
	// IsSettled is true if every member signs, and no run is in progress.
	IsSettled bool
}

func (s ConsensusSet) powersOf(pods []podInfo) (descending []int64) {
	for _, pod := range pods {
		if power := s.PowerByPod[pod.name]; power > 0 {
			descending = append(descending, power)
		}
	}
	slices.SortFunc(descending, func(a, b int64) int { return cmp.Compare(b, a) })
	return descending
}

// overdueAfter is how long a settled network's budget may stay closed. It is longer than two periods of the reconcile CronJob.
const overdueAfter = 15 * time.Minute

// Blocks returns the reasons why a drain cannot succeed until a user acts, whether the guard or Kubernetes refuses it.
func (c *Coverage) Blocks(ctx context.Context, set ConsensusSet, now time.Time) (blocks []diag.Finding) {
	for _, b := range c.states(slices.Concat(c.Guarded, c.shared)) {
		pods := c.coveredPods(b.Spec.Selector)
		finding := c.limitFinding(b, b.original, pods, set)
		switch {
		case finding.Severity != diag.OK:
		case b.closure == nil:
			finding = c.dryRunEviction(ctx, b, pods, set)
		case b.closure.Fix != "":
			finding = b.closure.finding()
			finding.Severity, finding.Message = diag.Warning, "a drain waits, because "+finding.Message
		case set.IsSettled && b.closure.QueuedAt.IsZero() && now.Sub(b.closure.ClosedAt) > overdueAfter:
			finding = diag.New(diag.NodeDrains, diag.Warning, "PodDisruptionBudget %s is still closed, although all validators sign: %s", b.Name, b.closure.Reason).
				WithAdvice(remedy.New("if that lasts, repair the watcher or the reconcile CronJob, or open the budget: %s",
					openCommand(b.PodDisruptionBudget, b.original.setting)))
		}
		if finding.Severity != diag.OK {
			blocks = diag.AppendUnique(blocks, finding)
		}
	}
	return blocks
}

// limitFinding is Budget.LimitFinding for a budget that the guard may not be allowed to close.
func (c *Coverage) limitFinding(b *budgetState, limit Budget, pods []podInfo, set ConsensusSet) diag.Finding {
	if b.isGuardOff() || slices.Contains(c.shared, b.Name) {
		pods = nil
	}
	return limit.LimitFinding(set.powersOf(pods), set.Total)
}

// evictionTimeout ends the retries of client-go, which waits ten seconds if the budget has changed meanwhile.
const evictionTimeout = 3 * time.Second

// dryRunEviction asks the API server whether an open budget lets a ready pod go.
func (c *Coverage) dryRunEviction(ctx context.Context, b *budgetState, pods []podInfo, set ConsensusSet) diag.Finding {
	ready := slices.DeleteFunc(slices.Clone(pods), func(pod podInfo) bool { return !pod.isReady })
	unready := slices.DeleteFunc(slices.Clone(pods), func(pod podInfo) bool { return pod.isReady })
	isCounted := b.Status.ObservedGeneration == b.Generation && int(b.Status.CurrentHealthy) == len(ready)
	if !set.IsSettled || len(ready) == 0 || !isCounted {
		return diag.Finding{}
	}
	pod := ready[max(0, slices.IndexFunc(ready, func(pod podInfo) bool { return len(c.budgetsOf(pod)) > 1 }))]
	ctx, cancel := context.WithTimeout(ctx, evictionTimeout)
	defer cancel()
	refusal := c.clients.Kube.PolicyV1().Evictions(b.Namespace).Evict(ctx, &policyv1.Eviction{
		ObjectMeta: metav1.ObjectMeta{Name: pod.name, Namespace: b.Namespace}, DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
	})
	if refusal == nil {
		return diag.Finding{}
	}
	if latest, err := c.clients.Kube.PolicyV1().PodDisruptionBudgets(b.Namespace).Get(ctx, b.Name, metav1.GetOptions{}); err != nil || latest.ResourceVersion != b.ResourceVersion {
		return diag.Finding{} // the guard has just closed the budget, or a pod has just stopped
	}
	return c.explainRefusal(b, pod, unready, refusal)
}

func (c *Coverage) explainRefusal(b *budgetState, pod podInfo, unready []podInfo, refusal error) diag.Finding {
	cause := refusal.Error()
	if detail, found := apierrors.StatusCause(refusal, policyv1.DisruptionBudgetCause); found {
		cause = detail.Message
	}
	finding := diag.New(diag.NodeDrains, diag.Failed, "the API server refuses the eviction of pod %s, so no drain can succeed: %s", pod.name, redact.Line(cause))
	switch leftBehind := slices.IndexFunc(unready, podInfo.isLeftBehind); {
	case kube.IsAdmissionDenial(refusal):
		return finding.WithAdvice(remedy.Text("exempt the network's pods from that policy"))
	case len(c.budgetsOf(pod)) > 1 && apierrors.ReasonForError(refusal) != metav1.StatusReasonForbidden:
		return finding.WithAdvice(remedy.New("delete one of the budgets %s, or change its selector", fault.JoinNames(c.budgetsOf(pod))))
	case !apierrors.IsTooManyRequests(refusal):
		return diag.New(diag.NodeDrains, diag.Unknown, "whether a pod can be evicted is not checked: %s", redact.Line(cause))
	case leftBehind >= 0 && b.Name != c.ownName(validatorRole):
		return finding.WithAdvice(remedy.New("pod %s of a retired validator uses up the budget; %s", unready[leftBehind].name, ownBudgetAdvice(b)))
	case len(unready) > 0:
		return diag.New(diag.NodeDrains, diag.Warning, "a drain waits for pod %s, which is not ready and uses up PodDisruptionBudget %s", unready[0].name, b.Name).
			WithAdvice(remedy.New("if that lasts, find the cause: %s", remedy.Kubectl("describe pod %s", unready[0].name).InNamespace(b.Namespace)))
	}
	return finding.WithAdvice(ownBudgetAdvice(b))
}

func ownBudgetAdvice(b *budgetState) remedy.Advice {
	return remedy.New("remove the budget from your manifests, and reconcile creates one that fits: %s", edit.Kubectl("PodDisruptionBudget", b, "delete pdb %s", b.Name))
}

func (c *Coverage) budgetsOf(pod podInfo) (names []string) {
	for _, budget := range c.budgets {
		if covers(budget.Spec.Selector, pod) {
			names = append(names, budget.Name)
		}
	}
	return names
}

// PodChange is what a change of the consensus set does to the pods of one cluster.
type PodChange struct {
	// Started maps each new pod to an existing pod with the same labels.
	Started map[string]string
	Stopped []string
	// LeftBehind are the pods of retired validators that a shared StatefulSet keeps.
	LeftBehind []string
}

// BlocksAfter returns the blocks that a change would cause. set is the consensus set after that change.
func (c *Coverage) BlocksAfter(change PodChange, set ConsensusSet) (blocks []diag.Finding) {
	for _, b := range c.states(slices.Concat(c.Guarded, c.shared)) {
		if b.Name == c.ownName(validatorRole) || b.Name == c.ownName(followerRole) {
			continue // Ensure adapts it
		}
		before := c.coveredPods(b.Spec.Selector)
		isCovered := func(name string) bool {
			return slices.ContainsFunc(before, func(pod podInfo) bool { return pod.name == name })
		}
		pods := slices.DeleteFunc(slices.Clone(before), func(pod podInfo) bool { return slices.Contains(change.Stopped, pod.name) })
		for name, sibling := range change.Started {
			if isCovered(sibling) && !isCovered(name) {
				pods = append(pods, podInfo{name: name})
			}
		}
		limit := b.original
		limit.Pods = len(pods)
		if finding := c.limitFinding(b, limit, pods, set); finding.Severity != diag.OK {
			finding.Message = "after this change, " + finding.Message
			blocks = append(blocks, finding)
		} else if i := slices.IndexFunc(change.LeftBehind, isCovered); i >= 0 {
			blocks = append(blocks, diag.New(diag.NodeDrains, diag.Warning,
				"pod %s stays in its StatefulSet, and blocks every drain if it stops working, because PodDisruptionBudget %s counts it", change.LeftBehind[i], b.Name).
				WithAdvice(remedy.New("keep its Secrets, or %s", ownBudgetAdvice(b))))
		}
	}
	return blocks
}
