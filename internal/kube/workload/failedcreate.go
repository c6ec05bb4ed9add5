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

// This file explains why the API server refuses to create a chain node's pod, for example because of a quota or an
// admission policy.

// eventSuppression is how long a controller may drop the events of an object after it has sent many of them, because
// client-go limits the rate of events.
const eventSuppression = 5 * time.Minute

// NodesMissingPods returns the given nodes that have no pod, although their controllers should have created the pod.
func (u *NodeStates) NodesMissingPods(nodes roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes.Without(u.BlockedByOrderedReady())), func(ordinal int) bool {
		state := u.ByOrdinal[ordinal]
		expected := state.ExpectsPod && state.ClusterErr == nil && u.Layout.HasPodTemplate(ordinal)
		return state.Pod != nil || !expected
	})
}

// CreateFailures returns, by ordinal, the controllers' FailedCreate messages for the first MaxExplainedPods missing
// pods. It omits a pod whose message cannot be read.
func CreateFailures(ctx context.Context, clients *kube.Clients, states *NodeStates, nodes roster.Ordinals) map[int]Failure {
	found, absent := map[int]Failure{}, states.NodesMissingPods(nodes)
	for _, ordinal := range absent[:min(len(absent), MaxExplainedPods)] {
		if note := failedCreateMessage(ctx, clients, states.Layout, ordinal); note != "" {
			text := string(FailureCreate) + ": " + fault.Truncate(strings.Join(strings.Fields(note), " "), 600)
			found[ordinal] = Failure{Kind: FailureCreate, Pod: states.Layout.PodName(ordinal), Text: text}
		}
	}
	return found
}

func failedCreateMessage(ctx context.Context, c *kube.Clients, layout roster.Layout, node int) string {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	c, owner := c.ForCluster(layout.Cluster(node)), layout.Workload(node)
	if owner.Kind == roster.Deployment {
		return deployment{clients: c, name: owner.Name}.replicaFailure(ctx)
	}
	selector := fields.Set{"regarding.kind": string(owner.Kind), "regarding.name": owner.Name, "reason": string(FailureCreate)}
	events, err := c.Kube.EventsV1().Events(c.Namespace).List(ctx, metav1.ListOptions{FieldSelector: selector.String(), Limit: maxEvents})
	if err != nil {
		return ""
	}
	// Sort the newest event first.
	slices.SortStableFunc(events.Items, func(a, b eventsv1.Event) int { return lastObserved(b).Compare(lastObserved(a)) })
	if i := slices.IndexFunc(events.Items, func(e eventsv1.Event) bool { return strings.Contains(e.Note, " "+layout.PodName(node)+" ") }); i >= 0 {
		return events.Items[i].Note
	}
	// No event names this pod, which has two possible reasons. The controller stops at the first pod that fails, so it
	// may not have tried this pod. Or the rate limit has dropped this pod's event. Either way, a recent event about
	// another pod of the StatefulSet probably shows the same cause.
	if len(events.Items) > 0 && time.Since(lastObserved(events.Items[0])) < eventSuppression {
		return events.Items[0].Note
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

// CreateFailureAdvice returns the advice for the message with which the API server has refused a pod or its
// PersistentVolumeClaim.
func CreateFailureAdvice(refusal string) remedy.Advice {
	if strings.Contains(refusal, "exceeded quota") {
		return remedy.FixNode.WithText("raise the ResourceQuota, or free what it limits").Advice()
	}
	return remedy.FixTemplate.WithText("make the workload comply with that rule, or have the cluster administrator change the rule").Advice()
}

// DryRunReplacementPod checks by a dry run that the API server would admit the replacement of a chain node's pod. The
// replacement gets the labels, annotations and spec of template, and the name and the owner of the current pod. A
// nonempty image replaces the chain node's image. It returns the API server's error unchanged.
func DryRunReplacementPod(ctx context.Context, clients *kube.Clients, states *NodeStates, node int, template *corev1.Pod, image string) error {
	state, pod := states.ByOrdinal[node], WithImage(template, image)
	if w := states.Layout.Workload(node); w.Kind == roster.StatefulSet {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: w.Name}}
		for _, claim := range state.VolumeClaimNames {
			set.Spec.VolumeClaimTemplates = append(set.Spec.VolumeClaimTemplates,
				corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: claim}})
		}
		index, _ := strconv.Atoi(strings.TrimPrefix(state.Pod.Name, w.Name+"-")) // cannot fail: the controller names its pods NAME-ORDINAL
		pod = buildStatefulSetPod(set, &corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}, state.PodRevision, index)
	}
	pod.Name, pod.GenerateName, pod.Namespace, pod.OwnerReferences = state.Pod.Name, "", "", slices.Clone(state.Pod.OwnerReferences)
	for i := range pod.OwnerReferences {
		pod.OwnerReferences[i].BlockOwnerDeletion = nil // setting it would need a permission for the owner's finalizers
	}
	clients = clients.ForCluster(state.Cluster)
	options := metav1.CreateOptions{FieldManager: fieldmanager.RollcallName, DryRun: []string{metav1.DryRunAll}}
	if _, err := clients.Kube.CoreV1().Pods(clients.Namespace).Create(ctx, pod, options); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil // admission runs before the name is checked, so AlreadyExists means that the pod was admitted
}
