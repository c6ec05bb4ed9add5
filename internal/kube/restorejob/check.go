package restorejob

import (
	"cmp"
	"context"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// A resync replaces a node's chain data from an archive. This file checks whether the node's workload allows a Job to
// do that, and determines the home directory, the user ID and the Kubernetes node for that Job.

var (
	// ErrNeedsFlag is wrapped by the error for a resync that needs the flag --home or --run-as. The workload itself may
	// need no change. The text completes a sentence such as "the user of the node in StatefulSet a is unknown".
	ErrNeedsFlag = errors.New("is unknown")
	// ErrSharedStatefulSet is wrapped by the error for a node whose StatefulSet also runs other nodes.
	ErrSharedStatefulSet = errors.New("cannot be stopped alone")
)

// Plan is a resync request, completed with the home directory, the user and the Kubernetes node of its Job. Home is
// empty for a node that runs the wrapper rollcall-node, which replaces the data itself and needs no Job.
type Plan struct {
	v1alpha1.ResyncRequest
	// VolumeWarning is set if the data is on a hostPath volume, and Rollcall could not verify that the chain node's
	// next pod will run on the same Kubernetes node.
	VolumeWarning error
}

// PlanWithDefaults returns the plan for a resync without the flags --home and --run-as, or an error if the node's
// workload does not allow a resync. The error's advice describes the change that is needed. Nothing is written.
func PlanWithDefaults(ctx context.Context, clients *kube.Clients, states *workload.NodeStates, ordinal int) (Plan, error) {
	if err := states.Layout.RequirePodTemplate(ordinal); err != nil {
		return Plan{}, err
	}
	set, err := workload.StatefulSetOf(ctx, clients, states.Layout, ordinal)
	if err != nil || nodepod.UsesWrapper(workload.TemplateNodeContainer(set)) {
		return Plan{}, err
	}
	if err := CheckScaleToZero(states, ordinal, set); err != nil {
		return Plan{}, err
	}
	return CompleteRequest(ctx, clients, set, states.ByOrdinal[ordinal].Pod, v1alpha1.ResyncRequest{})
}

// CheckScaleToZero returns an error if the workload of a chain node cannot be scaled to zero while the Job runs.
func CheckScaleToZero(states *workload.NodeStates, ordinal int, set *appsv1.StatefulSet) error {
	switch {
	case states.ByOrdinal[ordinal].RestartBlocker != nil:
		return states.ByOrdinal[ordinal].RestartBlocker
	case states.SharesStatefulSet(ordinal):
		return fault.New(fault.Refused, "%s does not run rollcall-node, and its pod %w in %s",
			states.Layout.DisplayName(ordinal), ErrSharedStatefulSet, workloadDisplayName(set)).
			WithAdvice("give each node a StatefulSet of its own")
	case states.ByOrdinal[ordinal].Controller != "":
		return workload.OperatorOwnedError(set.Name, states.ByOrdinal[ordinal].Controller)
	}
	return states.CheckClaimsKept(ordinal)
}

// CompleteRequest adds the home directory, the user ID and the Kubernetes node to a user's request. pod is the chain
// node's current pod, or nil.
func CompleteRequest(
	ctx context.Context, clients *kube.Clients, set *appsv1.StatefulSet, pod *corev1.Pod, request v1alpha1.ResyncRequest,
) (plan Plan, err error) {
	plan.ResyncRequest = request
	if plan.RunAsUser == nil && pod != nil && templateUser(set) == nil {
		if plan.RunAsUser, err = runningUser(ctx, clients.ForPod(pod), pod); err != nil {
			return plan, err
		}
	}
	_, userErr := securityContext(set, plan.RunAsUser)
	if plan.Home, err = homeOf(set, request.Home); err != nil {
		if errors.Is(userErr, ErrNeedsFlag) {
			err = fault.New(fault.Config, "the home directory of the node in %s %w, and so is its user", workloadDisplayName(set), ErrNeedsFlag).
				WithAdvice("specify the directory that contains data/ with --home DIR, and the user ID of the node's process with --run-as UID")
		}
		return plan, err
	}
	volumes, err := storageOf(set, plan.Home)
	if err == nil && volumes.usesHostPath() {
		err = plan.pinToHost(ctx, clients.ForPod(pod), set, pod)
	}
	return plan, cmp.Or(err, userErr)
}

// workloadDisplayName names a workload in a message.
func workloadDisplayName(set *appsv1.StatefulSet) string {
	return workload.SourceWorkload(set).String()
}
