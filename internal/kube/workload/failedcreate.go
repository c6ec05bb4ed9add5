package workload

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file finds the pods that the API server refuses to create.

// eventPause is how long a controller drops the events of an object after a burst.
const eventPause = 5 * time.Minute

// Absent returns those of the nodes whose pods their controllers should have created.
func (u *Units) Absent(nodes roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes.Without(u.HeldBack())), func(o int) bool {
		unit := u.Each[o]
		expected := unit.Asked && unit.Unknown == nil && u.Order.Editable(o)
		return unit.Pod != nil || !expected
	})
}

// Refusals returns, by ordinal, the controllers' FailedCreate messages for the first MaxExplained missing pods. It
// omits a cause that cannot be read.
func Refusals(ctx context.Context, c *kube.Clients, u *Units, nodes roster.Ordinals) map[int]Failure {
	found, absent := map[int]Failure{}, u.Absent(nodes)
	for _, o := range absent[:min(len(absent), MaxExplained)] {
		if note := failedCreate(ctx, c, u.Order, o); note != "" {
			text := string(FailureCreate) + ": " + fault.Clip(strings.Join(strings.Fields(note), " "), 600)
			found[o] = Failure{Kind: FailureCreate, Pod: u.Order.Pod(o), Text: text}
		}
	}
	return found
}

func failedCreate(ctx context.Context, c *kube.Clients, order roster.Order, node int) string {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	c, w := c.In(order.Cluster(node)), order.Workload(node)
	if w.Kind == roster.Deployment {
		return deployment{clients: c, name: w.Name}.replicaFailure(ctx)
	}
	selector := fields.Set{"regarding.kind": string(w.Kind), "regarding.name": w.Name, "reason": string(FailureCreate)}
	l, err := c.Kube.EventsV1().Events(c.Namespace).List(ctx, metav1.ListOptions{FieldSelector: selector.String(), Limit: maxWarnings})
	if err != nil {
		return ""
	}
	slices.SortStableFunc(l.Items, func(a, b eventsv1.Event) int { return lastObserved(b).Compare(lastObserved(a)) })
	if i := slices.IndexFunc(l.Items, func(e eventsv1.Event) bool { return strings.Contains(e.Note, " "+order.Pod(node)+" ") }); i >= 0 {
		return l.Items[i].Note
	}
	// The controller stops at the first pod that fails, and this pod's own event may have been dropped.
	if len(l.Items) > 0 && time.Since(lastObserved(l.Items[0])) < eventPause {
		return l.Items[0].Note
	}
	return ""
}

func (w deployment) replicaFailure(ctx context.Context) string {
	d, err := w.get(ctx)
	if err != nil {
		return ""
	}
	for _, c := range d.Status.Conditions {
		if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue && c.Reason == string(FailureCreate) {
			return c.Message
		}
	}
	return ""
}

// RefusalRemedy is the remedy for the API server's refusal of a node's pod or claim.
func RefusalRemedy(refusal string) remedy.Advice {
	if strings.Contains(refusal, "exceeded quota") {
		return remedy.FixNode.As("raise the ResourceQuota, or free what it limits").Advice()
	}
	return remedy.FixTemplate.As("make the workload comply with that rule, or have the cluster administrator change the rule").Advice()
}

// TrySuccessor creates a pod from a template as a dry run, with the identity of the node's pod. A nonempty image replaces the
// node's. It returns the API server's error unchanged, or nil if the pod is admitted.
func TrySuccessor(ctx context.Context, c *kube.Clients, u *Units, node int, template *corev1.Pod, image string) error {
	unit, pod := u.Each[node], WithImage(template, image)
	if w := u.Order.Workload(node); w.Kind == roster.StatefulSet {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: w.Name}}
		for _, claim := range unit.Claims {
			set.Spec.VolumeClaimTemplates = append(set.Spec.VolumeClaimTemplates,
				corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: claim}})
		}
		index, _ := strconv.Atoi(strings.TrimPrefix(unit.Pod.Name, w.Name+"-")) // the controller has named the pod
		pod = podOf(set, &corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}, unit.Revision, index)
	}
	pod.Name, pod.GenerateName, pod.Namespace, pod.OwnerReferences = unit.Pod.Name, "", "", slices.Clone(unit.Pod.OwnerReferences)
	for i := range pod.OwnerReferences {
		pod.OwnerReferences[i].BlockOwnerDeletion = nil // it would need a permission for the owner's finalizers
	}
	c = c.In(unit.Cluster)
	options := metav1.CreateOptions{FieldManager: fieldmanager.Rollcall, DryRun: []string{metav1.DryRunAll}}
	if _, err := c.Kube.CoreV1().Pods(c.Namespace).Create(ctx, pod, options); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil // admission precedes the check of the name
}
