package workload

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file handles a chain node whose pod is owned directly by a Kubernetes operator, such as cosmos-operator.
//
// The operator recreates a deleted pod under the same name. The API server keeps that name unique, so the old and the
// new pod never run together. Rollcall cannot read the operator's pod template, so it treats the current pod as the
// node's only revision.

// podRevisionPrefix starts the revision name of an operator's pod. The pod's name follows.
const podRevisionPrefix = "pod/"

// IsImmutableRevision reports whether the pod template of a revision never changes, so that it may be cached.
func IsImmutableRevision(revision string) bool {
	return !strings.HasPrefix(revision, podRevisionPrefix)
}

// operatorPodState returns the state of a node that runs in an operator's pod. pod is nil while the pod does not exist.
func operatorPodState(layout roster.Layout, ordinal int, pod *corev1.Pod) NodeState {
	name := layout.PodName(ordinal)
	// Rollcall cannot see whether the operator will recreate a missing pod. It expects a pod in these cases:
	//   - The node is not a validator.
	//   - status.members, the list of the network's validators, includes the node's validator.
	//   - status.members is still empty.
	expected := roster.IsFollower(ordinal) || !layout.HasMembers() || layout.Members().Has(layout.ValidatorOf(ordinal))
	if pod == nil && !expected {
		return NodeState{NoPodReason: "pod " + name + " does not exist"}
	}
	revision := podRevisionPrefix + name
	state := NodeState{ExpectsPod: true, Pod: pod, TemplateRevision: revision, NextPodRevision: revision, IsRolloutPaused: true}
	if pod == nil {
		return state
	}
	state.PodRevision, state.Controller = revision, controllerOf(pod)
	if OwnerOf(pod).Kind != roster.OperatorPod {
		state.RestartBlocker = fault.New(fault.Refused, "no operator would recreate pod %s under its name", name).
			WithAdvice("in the node's entry of the ValidatorNetwork, replace pod with statefulSet, deployment or selector")
	}
	return state
}

func podAsTemplate(ctx context.Context, clients *kube.Clients, name string) (corev1.PodTemplateSpec, error) {
	p, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return corev1.PodTemplateSpec{}, kube.WrapAPIError(err, "get", "pods", clients.Namespace, name)
	}
	return corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}, nil
}
