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

// checkFirstReconcile checks whether it is safe to apply a manifest that adds drift repair to an existing network. Drift repair (the watcher
// Deployment and the reconcile CronJob) stakes or unstakes validators until their number equals the desired count.
//
// Without drift repair, a mismatch between the desired, running and staked counts has no effect. With it, the first repair would move stake
// unexpectedly, so checkFirstReconcile returns an error for such a mismatch. If the counts agree, it returns advice to check the validators,
// because stake that was changed outside Rollcall is visible only on the chain.
func (m *manifestFlags) checkFirstReconcile(ctx context.Context, clients *kube.Clients, existing *unstructured.Unstructured) (remedy.Advice, error) {
	n := &v1alpha1.ValidatorNetwork{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(existing.Object, n); err != nil {
		return remedy.None, fault.Wrap(err, "cannot decode network %s", existing.GetName())
	}
	enablesRepair := !m.WithoutReconcile && m.part != partNetwork && n.Spec.Drift.Policy != v1alpha1.DriftReport
	if !enablesRepair || !lacksDriftRepair(ctx, clients) {
		return remedy.None, nil
	}
	staked := stakedValidatorCount(n)
	running := staked
	if set, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Get(ctx, n.Spec.Workload.StatefulSet, metav1.GetOptions{}); err == nil {
		running = int32(roster.LayoutOf(n).ValidatorCountForReplicas(workload.Replicas(set)))
	}
	refusal := fault.New(fault.Refused, "the manifest adds drift repair to network %s, and its first repair would move stake", m.Name)
	const adviceFormat = "add --without-reconcile, or first confirm the count: %s"
	confirmCount := remedy.Scale(staked).InNamespace(m.Name)
	desired, manifestCount := network.TargetCount(n, network.CountInputs{RunningValidators: running}), int32(m.Validators)
	switch {
	case desired != staked:
		return remedy.None, refusal.Because("the desired count is %d, but %d validators are staked", desired, staked).WithAdvice(adviceFormat, confirmCount)
	case running != staked && running >= n.Spec.Safety.MinValidators: // below the minimum, a repair only starts the pods again
		return remedy.None, refusal.Because("the StatefulSet runs %d validators, but %d are staked", running, staked).WithAdvice(adviceFormat, confirmCount)
	case m.part != partRollcall && manifestCount != staked && !network.LatestManifestSpecifies(n, manifestCount):
		return remedy.None, refusal.Because("the manifest changes the count to %d, but %d validators are staked", manifestCount, staked).
			WithAdvice("add --validators %d, or --without-reconcile", staked)
	}
	return remedy.New("The manifest adds drift repair, which reverts staking and unstaking that bypassed Rollcall. Check the validators first: %s",
		remedy.Status().InNamespace(m.Name)), nil
}

// stakedValidatorCount estimates from the ValidatorNetwork's status how many validators are staked. That is normally the count that the last
// scaling operation aimed for. If the status shows that the operation did not reach that count, the result is the number of bonded validators.
func stakedValidatorCount(n *v1alpha1.ValidatorNetwork) int32 {
	lastTarget := cmp.Or(n.Status.Wanted, n.Spec.Validators)
	if status := n.Status; status.Bonded > 0 && (status.Bonded > lastTarget || status.Bonded+status.Jailed < lastTarget) {
		return status.Bonded
	}
	return lastTarget
}

// lacksDriftRepair reports whether the namespace is known to have neither the reconcile CronJob nor the watcher Deployment.
func lacksDriftRepair(ctx context.Context, c *kube.Clients) bool {
	_, cronJobErr := c.Kube.BatchV1().CronJobs(c.Namespace).Get(ctx, "reconcile", metav1.GetOptions{})
	_, watcherErr := c.Kube.AppsV1().Deployments(c.Namespace).Get(ctx, "rollcall-watch", metav1.GetOptions{})
	return apierrors.IsNotFound(cronJobErr) && apierrors.IsNotFound(watcherErr)
}
