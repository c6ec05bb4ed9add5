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

// This file reads the state of a chain node that runs in a Deployment, as a Unit.

// deployment is the Deployment of one node.
type deployment struct {
	clients *kube.Clients
	name    string
	// templates has the pod templates of ReplicaSets by UID, which the controller never changes.
	templates *sync.Map
}

func (w sets) deployment(ordinal int) deployment {
	return deployment{w.client.In(w.order.Cluster(ordinal)), w.order.Workload(ordinal).Name, w.templates}
}

// DeploymentOf returns the name of a pod's Deployment; empty for nil and for any other pod.
func DeploymentOf(p *corev1.Pod) string {
	if p == nil {
		return ""
	}
	if owner := metav1.GetControllerOfNoCopy(p); owner != nil && owner.Kind == "ReplicaSet" {
		if name, ok := strings.CutSuffix(owner.Name, "-"+p.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); ok {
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
func listDeployments(ctx context.Context, c *kube.Clients, order roster.Order, nodes roster.Ordinals) (map[string]*appsv1.Deployment, error) {
	all := map[string]*appsv1.Deployment{}
	if !slices.ContainsFunc(nodes, func(o int) bool { return order.Workload(o).Kind == roster.Deployment }) {
		return all, nil
	}
	return all, pages(func(o metav1.ListOptions) (string, error) {
		l, err := c.Kube.AppsV1().Deployments(c.Namespace).List(ctx, o)
		if apierrors.IsForbidden(err) {
			return "", fault.New(fault.Config, "cannot list the Deployments of namespace %s", c.Namespace).Wrap(err).
				Hint("give runs the permission with %s; a user needs this version's Role rollcall-viewer", remedy.ApplyRBAC())
		} else if err != nil {
			return "", kube.Explain(err, "list", "deployments.apps", c.Namespace, "")
		}
		for i := range l.Items {
			all[l.Items[i].Name] = &l.Items[i]
		}
		return l.Continue, nil
	})
}

// addDeployments completes the units of the selection's Deployments.
func (w sets) addDeployments(ctx context.Context, u *Units, all map[string]*appsv1.Deployment, s *selection) (err error) {
	for _, o := range s.nodes {
		name := u.Order.Workload(o)
		switch d := all[name.Name]; {
		case name.Kind != roster.Deployment:
		case d == nil:
			u.Each[o] = Unit{Pod: u.Each[o].Pod, Lacks: name.String() + " does not exist and must be installed"}
		case d.Spec.Replicas != nil && *d.Spec.Replicas > 1 && !roster.IsFollower(o):
			return fault.New(fault.Refused, "%s has %d replicas: two processes with the same consensus key would double-sign", name, *d.Spec.Replicas).
				Hint("run: %s", scaleToOne(d))
		default:
			if u.Each[o], err = w.deployment(o).unit(ctx, u.Order, d, s.pods[o]); err != nil {
				return unreadableError{err}
			}
		}
	}
	return nil
}

func scaleToOne(d *appsv1.Deployment) remedy.Command {
	return edit.With("Deployment", d, "scale deployment %s --replicas=1", d.Name)
}

// read returns the unit of a Deployment with its current pods.
func (w deployment) read(ctx context.Context, d *appsv1.Deployment) (Unit, error) {
	var pods []*corev1.Pod
	err := eachPod(ctx, w.clients, metav1.FormatLabelSelector(d.Spec.Selector), func(p *corev1.Pod) {
		if DeploymentOf(p) == w.name && !Finished(p) {
			pods = append(pods, p)
		}
	})
	if err != nil {
		return Unit{}, err
	}
	return w.unit(ctx, roster.Order{}, d, pods)
}

// unit returns the unit of a Deployment. pods are those that may still run.
func (w deployment) unit(ctx context.Context, order roster.Order, d *appsv1.Deployment, pods []*corev1.Pod) (Unit, error) {
	unit := unitOf(order, viewOf(d), 0)
	unit.Pod, unit.Obstacle = currentPod(pods), obstacleOf(d)
	if !unit.Asked {
		unit.Lacks = fmt.Sprintf("Deployment %s is scaled to 0", d.Name)
	}
	if unit.Pod == nil {
		return unit, nil
	}
	template, err := w.templateOf(ctx, unit.Pod)
	if apierrors.IsNotFound(err) { // the garbage collector deletes the pod
		template = d.Spec.Template
	} else if err != nil {
		return unit, err
	}
	// The controller compares in this way, so that 1Gi equals the same number of bytes.
	unit.Revision = unit.Current
	if !apiequality.Semantic.DeepEqual(normalized(template), normalized(d.Spec.Template)) {
		unit.Revision = revisionOf(d.Name, template)
	}
	unit.Old = unit.Revision != unit.Template
	// After a template change, the Deployment and ReplicaSet controllers take a moment to delete the pod. Meanwhile the
	// pod must count as being replaced.
	replaced := unit.Revision != unit.Current || template.Annotations[RestartAnnotation] != d.Spec.Template.Annotations[RestartAnnotation]
	unit.Unobserved = replaced && unit.Obstacle == nil && unit.Pod.DeletionTimestamp == nil
	if i := slices.IndexFunc(pods, func(p *corev1.Pod) bool { return p != unit.Pod }); i >= 0 && unit.Obstacle == nil {
		unit.Obstacle = fault.New(fault.Refused, "Deployment %s still has a second pod, %s, for which the new pod would wait", d.Name, pods[i].Name).
			Hint("wait until that pod is gone; if it remains, %s", LostNodeAdvice(pods[i]))
	}
	return unit, nil
}

// templateOf returns the pod template of a pod's ReplicaSet.
func (w deployment) templateOf(ctx context.Context, p *corev1.Pod) (corev1.PodTemplateSpec, error) {
	owner := metav1.GetControllerOfNoCopy(p)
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

// obstacleOf returns why an edit of a Deployment's template would not replace one pod after it has stopped; nil if it would.
func obstacleOf(d *appsv1.Deployment) *fault.Error {
	switch owner := controllerOf(d); {
	case owner != "": // a return to the old template starts a pod beside the terminating one
		return fault.New(fault.Refused, "%s controls Deployment %s, and could revert its restart", owner, d.Name).
			Hint("restart the node through %s, and then run: %s", owner, remedy.Verify())
	case d.DeletionTimestamp != nil:
		return fault.New(fault.Refused, "Deployment %s is being deleted", d.Name).Hint("install it again once its pod is gone")
	case d.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType:
		return fault.New(fault.Refused, "Deployment %s has the strategy %s, which starts the new pod before the old pod has stopped", d.Name, d.Spec.Strategy.Type).
			Hint("set the strategy Recreate, also in its manifest; that restarts no pod: %s",
				edit.Patch("Deployment", d, `{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}`))
	case d.Spec.Replicas != nil && *d.Spec.Replicas > 1:
		return fault.New(fault.Refused, "Deployment %s has %d replicas, which would all stop together", d.Name, *d.Spec.Replicas).
			Hint("give each node its own Deployment, or run: %s", scaleToOne(d))
	case d.Spec.Paused:
		return fault.New(fault.Refused, "Deployment %s is paused", d.Name).
			Hint("resume it, which restarts the pod if its template has changed: %s",
				edit.With("Deployment", d, "rollout resume deployment %s", d.Name))
	}
	return nil
}
