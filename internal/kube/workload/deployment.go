package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file reads the NodeState of a chain node that runs in a Deployment.

// deployment is the Deployment of one node.
type deployment struct {
	clients *kube.Clients
	name    string
	// templates caches the pod templates of ReplicaSets by UID. The controller never changes the template of a
	// ReplicaSet.
	templates *sync.Map
}

func (w sets) deployment(ordinal int) deployment {
	return deployment{w.client.In(w.order.Cluster(ordinal)), w.order.Workload(ordinal).Name, w.templates}
}

// DeploymentOf returns the name of a pod's Deployment; empty for nil and for any other pod.
func DeploymentOf(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil && owner.Kind == "ReplicaSet" {
		if name, ok := strings.CutSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); ok {
			return name
		}
	}
	return ""
}

func (w deployment) get(ctx context.Context) (*appsv1.Deployment, error) {
	d, err := w.clients.Kube.AppsV1().Deployments(w.clients.Namespace).Get(ctx, w.name, metav1.GetOptions{})
	return d, kube.Explain(err, "get", "deployments.apps", w.clients.Namespace, w.name)
}

// listDeployments returns the namespace's Deployments by name. It sends no request, and so needs no
// permission, unless one of the nodes has a Deployment.
func listDeployments(ctx context.Context, clients *kube.Clients, order roster.Order, nodes roster.Ordinals) (map[string]*appsv1.Deployment, error) {
	all := map[string]*appsv1.Deployment{}
	if !slices.ContainsFunc(nodes, func(o int) bool { return order.Workload(o).Kind == roster.Deployment }) {
		return all, nil
	}
	return all, pages(func(o metav1.ListOptions) (string, error) {
		l, err := clients.Kube.AppsV1().Deployments(clients.Namespace).List(ctx, o)
		if apierrors.IsForbidden(err) {
			return "", fault.New(fault.Config, "cannot list the Deployments of namespace %s", clients.Namespace).Wrap(err).
				Hint("give runs the permission with %s; a user needs this version's Role rollcall-viewer", remedy.ApplyRBAC())
		} else if err != nil {
			return "", kube.Explain(err, "list", "deployments.apps", clients.Namespace, "")
		}
		for i := range l.Items {
			all[l.Items[i].Name] = &l.Items[i]
		}
		return l.Continue, nil
	})
}

// addDeployments completes the states of those selected nodes that run in Deployments.
func (w sets) addDeployments(ctx context.Context, states *Units, deployments map[string]*appsv1.Deployment, selected *selection) (err error) {
	for _, ordinal := range selected.nodes {
		owner := states.Order.Workload(ordinal)
		switch d := deployments[owner.Name]; {
		case owner.Kind != roster.Deployment:
		case d == nil:
			states.Each[ordinal] = Unit{Pod: states.Each[ordinal].Pod, Lacks: owner.String() + " does not exist and must be installed"}
		case d.Spec.Replicas != nil && *d.Spec.Replicas > 1 && !roster.IsFollower(ordinal):
			return fault.New(fault.Refused, "%s has %d replicas: two processes with the same consensus key would double-sign",
				owner, *d.Spec.Replicas).
				Hint("run: %s", scaleToOne(d))
		default:
			if states.Each[ordinal], err = w.deployment(ordinal).unit(ctx, states.Order, d, selected.pods[ordinal]); err != nil {
				return unreadableError{err}
			}
		}
	}
	return nil
}

func scaleToOne(object *appsv1.Deployment) remedy.Command {
	return edit.With("Deployment", object, "scale deployment %s --replicas=1", object.Name)
}

// readNodeState lists the pods of a Deployment, and returns the state of its chain node.
func (w deployment) read(ctx context.Context, object *appsv1.Deployment) (Unit, error) {
	var pods []*corev1.Pod
	err := eachPod(ctx, w.clients, metav1.FormatLabelSelector(object.Spec.Selector), func(pod *corev1.Pod) {
		if DeploymentOf(pod) == w.name && !Finished(pod) {
			pods = append(pods, pod)
		}
	})
	if err != nil {
		return Unit{}, err
	}
	return w.unit(ctx, roster.Order{}, object, pods)
}

// nodeState returns the state of a Deployment's chain node. pods are the Deployment's pods that have not finished.
func (w deployment) unit(ctx context.Context, order roster.Order, object *appsv1.Deployment, pods []*corev1.Pod) (Unit, error) {
	state := unitOf(order, viewOf(object), 0)
	state.Pod, state.Obstacle = currentPod(pods), obstacleOf(object)
	if !state.Asked {
		state.Lacks = fmt.Sprintf("Deployment %s is scaled to 0", object.Name)
	}
	if state.Pod == nil {
		return state, nil
	}
	template, err := w.templateOf(ctx, state.Pod)
	if apierrors.IsNotFound(err) { // the ReplicaSet is gone, so the garbage collector is about to delete the pod
		template = object.Spec.Template
	} else if err != nil {
		return state, err
	}
	// Compare the templates semantically, as the controller does, so that a quantity of 1Gi equals 1073741824.
	state.Revision = state.Current
	if !apiequality.Semantic.DeepEqual(normalized(template), normalized(object.Spec.Template)) {
		state.Revision = revisionOf(object.Name, template)
	}
	state.Old = state.Revision != state.Template
	// After a template change, the Deployment and ReplicaSet controllers take a moment to delete the pod. Meanwhile the
	// pod must count as being replaced.
	replaced := state.Revision != state.Current || template.Annotations[RestartAnnotation] != object.Spec.Template.Annotations[RestartAnnotation]
	state.Unobserved = replaced && state.Obstacle == nil && state.Pod.DeletionTimestamp == nil
	if i := slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod != state.Pod }); i >= 0 && state.Obstacle == nil {
		state.Obstacle = fault.New(fault.Refused, "Deployment %s still has a second pod, %s, for which the new pod would wait",
			object.Name, pods[i].Name).
			Hint("wait until that pod is gone; if it remains, %s", LostNodeAdvice(pods[i]))
	}
	return state, nil
}

// templateOf returns the pod template of a pod's ReplicaSet.
func (w deployment) templateOf(ctx context.Context, pod *corev1.Pod) (corev1.PodTemplateSpec, error) {
	owner := metav1.GetControllerOfNoCopy(pod)
	cached, _ := w.templates.Load(owner.UID)
	if template, known := cached.(corev1.PodTemplateSpec); known {
		return template, nil
	}
	set, err := w.clients.Kube.AppsV1().ReplicaSets(w.clients.Namespace).Get(ctx, owner.Name, metav1.GetOptions{})
	if err != nil {
		return corev1.PodTemplateSpec{}, kube.Explain(err, "get", "replicasets.apps", w.clients.Namespace, owner.Name)
	}
	w.templates.Store(owner.UID, set.Spec.Template)
	return set.Spec.Template, nil
}

// restartBlockerOf returns why Rollcall cannot restart a Deployment's pod safely; nil if it can. A restart is safe if
// an edit of the template stops the only pod, and starts its replacement only afterwards.
func obstacleOf(object *appsv1.Deployment) *fault.Error {
	switch owner := controllerOf(object); {
	case owner != "": // if the owner restored the old template, a second pod would start beside the terminating pod
		return fault.New(fault.Refused, "%s controls Deployment %s, and could revert its restart", owner, object.Name).
			Hint("restart the node through %s, and then run: %s", owner, remedy.Verify())
	case object.DeletionTimestamp != nil:
		return fault.New(fault.Refused, "Deployment %s is being deleted", object.Name).Hint("install it again once its pod is gone")
	case object.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType:
		return fault.New(fault.Refused, "Deployment %s has the strategy %s, which starts the new pod before the old pod has stopped",
			object.Name, object.Spec.Strategy.Type).
			Hint("set the strategy Recreate, also in its manifest; that restarts no pod: %s",
				edit.Patch("Deployment", object, `{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}`))
	case object.Spec.Replicas != nil && *object.Spec.Replicas > 1:
		return fault.New(fault.Refused, "Deployment %s has %d replicas, which would all stop together", object.Name, *object.Spec.Replicas).
			Hint("give each node its own Deployment, or run: %s", scaleToOne(object))
	case object.Spec.Paused:
		return fault.New(fault.Refused, "Deployment %s is paused", object.Name).
			Hint("resume it, which restarts the pod if its template has changed: %s",
				edit.With("Deployment", object, "rollout resume deployment %s", object.Name))
	}
	return nil
}
