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
	"k8s.io/utils/ptr"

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

func (w commonWorkloads) deployment(ordinal int) deployment {
	return deployment{w.client.ForCluster(w.layout.Cluster(ordinal)), w.layout.Workload(ordinal).Name, w.replicaSetTemplates}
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
	return d, kube.WrapAPIError(err, "get", "deployments.apps", w.clients.Namespace, w.name)
}

// listDeployments returns the namespace's Deployments by name. It sends no request, and so needs no
// permission, unless one of the nodes has a Deployment.
func listDeployments(ctx context.Context, clients *kube.Clients, layout roster.Layout, nodes roster.Ordinals) (map[string]*appsv1.Deployment, error) {
	all := map[string]*appsv1.Deployment{}
	if !slices.ContainsFunc(nodes, func(o int) bool { return layout.Workload(o).Kind == roster.Deployment }) {
		return all, nil
	}
	return all, forEachPage(func(o metav1.ListOptions) (string, error) {
		l, err := clients.Kube.AppsV1().Deployments(clients.Namespace).List(ctx, o)
		if apierrors.IsForbidden(err) {
			return "", fault.New(fault.Config, "cannot list the Deployments of namespace %s", clients.Namespace).Wrap(err).
				WithAdvice("give runs the permission with %s; a user needs this version's Role rollcall-viewer", remedy.ApplyRBAC())
		} else if err != nil {
			return "", kube.WrapAPIError(err, "list", "deployments.apps", clients.Namespace, "")
		}
		for i := range l.Items {
			all[l.Items[i].Name] = &l.Items[i]
		}
		return l.Continue, nil
	})
}

// addDeployments completes the states of the nodes in selected that run in Deployments. selected already holds their
// pods.
func (w commonWorkloads) addDeployments(
	ctx context.Context, states *NodeStates, deployments map[string]*appsv1.Deployment, selected *podSelection,
) (err error) {
	for _, ordinal := range selected.nodes {
		owner := states.Layout.Workload(ordinal)
		switch d := deployments[owner.Name]; {
		case owner.Kind != roster.Deployment:
		case d == nil:
			states.ByOrdinal[ordinal] = NodeState{Pod: states.ByOrdinal[ordinal].Pod, NoPodReason: owner.String() + " does not exist and must be installed"}
		case d.Spec.Replicas != nil && *d.Spec.Replicas > 1 && !roster.IsFollower(ordinal):
			return fault.New(fault.Refused, "%s has %d replicas: two processes with the same consensus key would double-sign",
				owner, *d.Spec.Replicas).
				WithAdvice("run: %s", scaleToOne(d))
		default:
			if states.ByOrdinal[ordinal], err = w.deployment(ordinal).nodeState(ctx, states.Layout, d, selected.pods[ordinal]); err != nil {
				return unreadableError{err}
			}
			// Nothing could deploy the template of a paused follower that Rollcall cannot restart.
			if state := states.ByOrdinal[ordinal]; roster.IsFollower(ordinal) && state.RestartBlocker != nil {
				state.CanPause = false
				states.ByOrdinal[ordinal] = state
			}
		}
	}
	return nil
}

func scaleToOne(object *appsv1.Deployment) remedy.Command {
	return edit.Kubectl("Deployment", object, "scale deployment %s --replicas=1", object.Name)
}

// readNodeState lists the pods of a Deployment, and returns the state of its chain node.
func (w deployment) readNodeState(ctx context.Context, object *appsv1.Deployment) (NodeState, error) {
	var pods []*corev1.Pod
	err := EachPod(ctx, w.clients, metav1.FormatLabelSelector(object.Spec.Selector), func(pod *corev1.Pod) {
		if DeploymentOf(pod) == w.name && !IsFinished(pod) {
			pods = append(pods, pod)
		}
	})
	if err != nil {
		return NodeState{}, err
	}
	return w.nodeState(ctx, roster.Layout{}, object, pods)
}

// nodeState returns the state of a Deployment's chain node. pods are the Deployment's pods that have not finished.
//
// It compares three revisions. PodRevision is what the pod runs. CurrentRevision is what a lost pod would get: the template of
// the active ReplicaSet if the Deployment is paused, and otherwise the template in its spec. TemplateRevision is the template in the
// spec, with the change that waits in StagedAnnotation.
func (w deployment) nodeState(ctx context.Context, layout roster.Layout, object *appsv1.Deployment, pods []*corev1.Pod) (NodeState, error) {
	state := nodeStateOf(layout, deploymentAsStatefulSet(object), 0)
	state.Pod, state.RestartBlocker, state.CanPause = currentPod(pods), restartBlockerOf(object), canPause(object)
	if !state.ExpectsPod {
		state.NoPodReason = fmt.Sprintf("Deployment %s is scaled to 0", object.Name)
	}
	isStaging := object.Spec.Paused && state.ExpectsPod
	if state.Pod == nil {
		if isStaging {
			return w.withActiveReplicaSet(ctx, object, state)
		}
		return state, nil
	}
	template, err := w.templateOf(ctx, state.Pod)
	if apierrors.IsNotFound(err) { // the ReplicaSet is gone, so the garbage collector is about to delete the pod
		template = object.Spec.Template
	} else if err != nil {
		return state, err
	}
	// Compare the templates semantically, as the controller does, so that a quantity of 1Gi equals 1073741824.
	state.PodRevision = state.CurrentRevision
	if !apiequality.Semantic.DeepEqual(normalized(template), normalized(object.Spec.Template)) {
		state.PodRevision = revisionOf(object.Name, template)
	}
	state.IsOutdated = state.PodRevision != state.TemplateRevision
	if isStaging {
		state.CurrentRevision, state.NextPodRevision = state.PodRevision, state.PodRevision
	}
	// After a template change, the Deployment and ReplicaSet controllers take a moment to delete the pod. Meanwhile the
	// pod must count as being replaced.
	awaitsReplacement := state.PodRevision != state.CurrentRevision ||
		template.Annotations[RestartAnnotation] != object.Spec.Template.Annotations[RestartAnnotation]
	state.HasUnobservedChange = awaitsReplacement && !object.Spec.Paused && state.RestartBlocker == nil && state.Pod.DeletionTimestamp == nil
	if i := slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod != state.Pod }); i >= 0 && state.RestartBlocker == nil {
		state.RestartBlocker = fault.New(fault.Refused, "Deployment %s still has a second pod, %s, for which the new pod would wait",
			object.Name, pods[i].Name).
			WithAdvice("wait until that pod is gone; if it remains, %s", LostNodeAdvice(pods[i]))
	}
	return state, nil
}

// withActiveReplicaSet completes the state of a paused Deployment that lacks its pod.
func (w deployment) withActiveReplicaSet(ctx context.Context, object *appsv1.Deployment, state NodeState) (NodeState, error) {
	sets, err := replicaSetsOf(ctx, w.clients, object)
	if len(sets) == 0 {
		state.NoPodReason = fmt.Sprintf("Deployment %s is paused and has no ReplicaSet, so it must be resumed once", object.Name)
	}
	for i := range sets {
		if set := &sets[i]; ptr.Deref(set.Spec.Replicas, 1) > 0 {
			state.CurrentRevision = revisionOf(object.Name, set.Spec.Template)
			state.NextPodRevision = state.CurrentRevision
		}
	}
	return state, err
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
		return corev1.PodTemplateSpec{}, kube.WrapAPIError(err, "get", "replicasets.apps", w.clients.Namespace, owner.Name)
	}
	w.templates.Store(owner.UID, set.Spec.Template)
	return set.Spec.Template, nil
}

// restartBlockerOf returns why Rollcall cannot restart a Deployment's pod safely; nil if it can. A restart is safe if
// an edit of the template stops the only pod, and starts its replacement only afterwards.
func restartBlockerOf(object *appsv1.Deployment) *fault.Error {
	switch owner := controllerOf(object); {
	// Suppose that Rollcall edits the template, and the Deployment's owner reverts the edit while the old pod is
	// terminating. The old ReplicaSet is then current again, and starts a second pod without waiting for the first.
	case owner != "":
		return fault.New(fault.Refused, "%s controls Deployment %s, and could revert its restart", owner, object.Name).
			WithAdvice("restart the node through %s, and then run: %s", owner, remedy.Verify())
	case object.DeletionTimestamp != nil:
		return fault.New(fault.Refused, "Deployment %s is being deleted", object.Name).WithAdvice("install it again once its pod is gone")
	case object.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType:
		return fault.New(fault.Refused, "Deployment %s has the strategy %s, which starts the new pod before the old pod has stopped",
			object.Name, object.Spec.Strategy.Type).
			WithAdvice("set the strategy Recreate, also in its manifest; that restarts no pod: %s",
				edit.Patch("Deployment", object, `{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}`))
	case object.Spec.Replicas != nil && *object.Spec.Replicas > 1:
		return fault.New(fault.Refused, "Deployment %s has %d replicas, which would all stop together", object.Name, *object.Spec.Replicas).
			WithAdvice("give each node its own Deployment, or run: %s", scaleToOne(object))
	}
	return nil
}
