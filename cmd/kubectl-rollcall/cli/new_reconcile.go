package cli

import (
	"cmp"
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// checkFirstReconcile checks a manifest that adds drift repair to an existing network. It refuses if the desired,
// running and staked validator counts disagree: the mismatch has had no effect so far, but the first repair would
// stake or unstake validators. Otherwise it returns a note on drift that only the chain can show.
func (m *manifest) checkFirstReconcile(ctx context.Context, c *kube.Clients, existing *unstructured.Unstructured) (remedy.Advice, error) {
	n := &v1alpha1.ValidatorNetwork{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(existing.Object, n); err != nil {
		return remedy.None, fault.Wrap(err, "cannot decode network %s", existing.GetName())
	}
	enablesRepair := !m.WithoutReconcile && m.part != partNetwork && n.Spec.Drift.Policy != v1alpha1.DriftReport
	if !enablesRepair || !lacksReconcile(ctx, c) {
		return remedy.None, nil
	}
	staked := stakedCount(n)
	running := staked
	if set, err := c.Kube.AppsV1().StatefulSets(c.Namespace).Get(ctx, n.Spec.Workload.StatefulSet, metav1.GetOptions{}); err == nil {
		running = int32(roster.OrderOf(n).Count(workload.Replicas(set)))
	}
	refusal := fault.New(fault.Refused, "the manifest adds drift repair to network %s, and its first repair would move stake", m.Name)
	const keep = "add --without-reconcile, or first confirm the count: %s"
	confirm := remedy.Scale(staked).In(m.Name)
	desired, listed := network.Target(n, network.Facts{Runs: running}), int32(m.Validators)
	switch {
	case desired != staked:
		return remedy.None, refusal.Because("the desired count is %d, but %d validators are staked", desired, staked).Hint(keep, confirm)
	case running != staked && running >= n.Spec.Safety.MinValidators: // below the minimum, a repair only starts the pods again
		return remedy.None, refusal.Because("the StatefulSet runs %d validators, but %d are staked", running, staked).Hint(keep, confirm)
	case m.part != partRollcall && listed != staked && !network.Says(n, listed):
		return remedy.None, refusal.Because("the manifest changes the count to %d, but %d validators are staked", listed, staked).
			Hint("add --validators %d, or --without-reconcile", staked)
	}
	return remedy.New("The manifest adds drift repair, which reverts staking and unstaking that bypassed Rollcall. Check the validators first: %s",
		remedy.Status().In(m.Name)), nil
}

// stakedCount returns the last count that an operation has accepted. If the status shows that the operation did not
// reach that count, it returns the number of bonded validators.
func stakedCount(n *v1alpha1.ValidatorNetwork) int32 {
	accepted := cmp.Or(n.Status.Wanted, n.Spec.Validators)
	if s := n.Status; s.Bonded > 0 && (s.Bonded > accepted || s.Bonded+s.Jailed < accepted) {
		return s.Bonded
	}
	return accepted
}

// lacksReconcile reports whether the namespace is known to have neither the reconcile CronJob nor the watcher.
func lacksReconcile(ctx context.Context, c *kube.Clients) bool {
	_, cronJobErr := c.Kube.BatchV1().CronJobs(c.Namespace).Get(ctx, "reconcile", metav1.GetOptions{})
	_, watcherErr := c.Kube.AppsV1().Deployments(c.Namespace).Get(ctx, "rollcall-watch", metav1.GetOptions{})
	return apierrors.IsNotFound(cronJobErr) && apierrors.IsNotFound(watcherErr)
}
