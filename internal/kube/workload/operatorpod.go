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

// A Kubernetes operator recreates a deleted pod under the same name. The API server keeps that name unique, so two such
// pods never run together. The operator's template is unknown, so the node has one revision: its current pod.

// podPrefix starts the name of that revision.
const podPrefix = "pod/"

// FixedRevision reports whether the pod template of a revision never changes, so that it may be cached.
func FixedRevision(revision string) bool { return !strings.HasPrefix(revision, podPrefix) }

// operatorUnit returns the unit of an operator's pod. p is nil while it does not exist.
func operatorUnit(order roster.Order, ordinal int, p *corev1.Pod) Unit {
	name := order.Pod(ordinal)
	// Rollcall cannot see whether the operator will recreate a missing pod. It expects that only for followers and for
	// the validators in status.members.
	expected := roster.IsFollower(ordinal) || !order.HasMembers() || order.Members().Has(order.ValidatorOf(ordinal))
	if p == nil && !expected {
		return Unit{Lacks: "pod " + name + " does not exist"}
	}
	revision := podPrefix + name
	unit := Unit{Asked: true, Pod: p, Template: revision, Next: revision, Paused: true}
	if p == nil {
		return unit
	}
	unit.Revision, unit.Controller = revision, controllerOf(p)
	if OwnerOf(p).Kind != roster.OperatorPod {
		unit.Obstacle = fault.New(fault.Refused, "no operator would recreate pod %s under its name", name).
			Hint("in the node's entry of the ValidatorNetwork, replace pod with statefulSet, deployment or selector")
	}
	return unit
}

func podAsTemplate(ctx context.Context, c *kube.Clients, name string) (corev1.PodTemplateSpec, error) {
	p, err := c.Kube.CoreV1().Pods(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return corev1.PodTemplateSpec{}, kube.Explain(err, "get", "pods", c.Namespace, name)
	}
	return corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}, nil
}
