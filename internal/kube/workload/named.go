package workload

import (
	"context"
	"errors"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// namedWorkloads implements Workloads for a network whose validators have names and separate workloads. Another tool
// creates and stops those workloads, unless spec.workload.template is set.
type namedWorkloads struct {
	sets
	clients  *kube.Clients
	template string // the StatefulSet to copy; empty if another tool creates the workloads
	secret   string // spec.keys.secret
	images   declaredImages
	// replicated is true if other clusters have a copy of the network, and its validators have run.
	replicated bool
}

// Order implements Workloads.
func (w *namedWorkloads) Order(context.Context) (roster.Order, error) { return w.order, nil }

// List implements Workloads.
func (w *namedWorkloads) List(ctx context.Context) (*Units, error) {
	if err := w.order.CheckClusters(); err != nil {
		return nil, err
	}
	u := &Units{Order: w.order, Each: map[int]Unit{}, foreign: w.template == ""}
	if err := w.addFromClusters(ctx, u, w.order.Separate(), w.template); err != nil {
		return nil, err
	}
	if err := w.images.restore(ctx, w.clients, u); err != nil {
		return nil, err
	}
	// The workloads may run in another member cluster. Reporting them as absent would corrupt the status, which all
	// clusters share.
	exists := func(o int) bool { return u.Each[o].Pod != nil || len(u.Each[o].Images) > 0 }
	if w.replicated && !w.order.Spread() && !slices.ContainsFunc(w.order.Separate(), exists) {
		return nil, fault.New(fault.Config, "namespace %s of this member cluster has no workload of the network's validators", w.clients.Namespace).
			Hint("run Rollcall in the member of spec.clusters that runs the validators, or name it in spec.clusters.default; if that is this cluster, install their workloads again")
	}
	return u, nil
}

// listSets returns the namespace's StatefulSets by name, with only the node container of each template.
func listSets(ctx context.Context, c *kube.Clients) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	return sets, pages(func(o metav1.ListOptions) (string, error) {
		l, err := c.Kube.AppsV1().StatefulSets(c.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.Explain(err, "list", "statefulsets.apps", c.Namespace, "")
		}
		for i := range l.Items {
			s := &l.Items[i]
			s.Spec.Template = corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{templateNode(s)}}}
			if !onDelete(s) && fieldmanager.GitOps(s) == "" { // otherwise they show who chose the strategy, or when the tool wrote
				s.ManagedFields = nil
			}
			sets[s.Name] = s
		}
		return l.Continue, nil
	})
}

// Changes implements Workloads.
func (w *namedWorkloads) Changes(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	for _, cluster := range w.order.Clusters() {
		watchPods(ctx, w.clients.In(cluster), changed, func(context.Context) (string, error) { return "", nil })
	}
	return changed
}

// Run implements Workloads.
func (w *namedWorkloads) Run(ctx context.Context, wanted roster.Ordinals, c Change) (changed bool, err error) {
	if w.template == "" {
		return false, nil
	}
	err = w.forEachChange(ctx, wanted, func(name string, replicas int, missing *appsv1.StatefulSet) error {
		applied := true
		var err error
		if missing != nil {
			err = w.create(ctx, missing, c)
		} else {
			applied, err = w.set(name).scale(ctx, c, func(*appsv1.StatefulSet) int { return replicas })
		}
		changed = changed || applied && err == nil
		return err
	})
	return changed, err
}

// MayRun implements Workloads.
func (w *namedWorkloads) MayRun(ctx context.Context, wanted roster.Ordinals) error {
	if w.template == "" {
		return nil
	}
	return w.forEachChange(ctx, wanted, func(name string, replicas int, missing *appsv1.StatefulSet) error {
		if missing == nil {
			return w.set(name).mayScale(ctx, replicas)
		}
		return kube.Repeat(ctx, func() error {
			_, err := w.clients.Kube.AppsV1().StatefulSets(w.clients.Namespace).
				Create(ctx, missing, metav1.CreateOptions{FieldManager: fieldmanager.Rollcall, DryRun: []string{metav1.DryRunAll}})
			return w.explainCreate(err, name)
		})
	})
}

func (w *namedWorkloads) set(name string) *statefulSet {
	return &statefulSet{clients: w.clients, name: name}
}

// forEachChange calls do for each StatefulSet that differs from the desired state. It passes the desired replicas and,
// if the StatefulSet does not exist, the copy to create. It returns all errors joined.
func (w *namedWorkloads) forEachChange(
	ctx context.Context, wanted roster.Ordinals, do func(name string, replicas int, missing *appsv1.StatefulSet) error,
) error {
	sets, err := listSets(ctx, w.clients)
	if err != nil {
		return err
	}
	var errs []error
	for ordinal := range w.order.NameCount() {
		name, replicas := w.order.StatefulSet(ordinal), 0
		if wanted.Has(ordinal) {
			replicas = 1
		}
		s := sets[name]
		var missing *appsv1.StatefulSet
		switch {
		case s == nil && replicas == 0, s != nil && Replicas(s) == replicas:
			continue
		case s == nil:
			if missing, err = w.copyFor(ctx, ordinal); err != nil {
				errs = append(errs, err)
				continue
			}
		default:
			if by := fieldmanager.Owner(s); by != "" {
				errs = append(errs, fault.New(fault.Config, "StatefulSet %s/%s is managed by %s, which would revert Rollcall's changes", w.clients.Namespace, name, by).
					Hint("remove spec.workload.template, so that the StatefulSet's owner starts and stops it"))
				continue
			}
		}
		errs = append(errs, do(name, replicas, missing))
	}
	return errors.Join(errs...)
}

func (w *namedWorkloads) create(ctx context.Context, s *appsv1.StatefulSet, c Change) error {
	if image := templateNode(s).Image; c.CopyImage != "" && image != c.CopyImage {
		return fault.New(fault.Transient, "StatefulSet %s is not created, because the image of its template %s has just changed to %s", s.Name, w.template, image).
			Hint("%s", remedy.CommandAgain)
	}
	s.Annotations = map[string]string{TokenAnnotation: strconv.FormatInt(c.Token, 10), OrderAnnotation: "1", NetworkAnnotation: c.Network}
	if err := c.Check(ctx); err != nil {
		return err
	}
	_, err := w.clients.Kube.AppsV1().StatefulSets(w.clients.Namespace).
		Create(ctx, s, metav1.CreateOptions{FieldManager: fieldmanager.Rollcall})
	return w.explainCreate(err, s.Name)
}

func (w *namedWorkloads) explainCreate(err error, name string) error {
	return kube.Explain(err, "create", "statefulsets.apps", w.clients.Namespace, name)
}
