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

// namedWorkloads implements Workloads for a network whose validators have names and separate workloads. If
// spec.workload.template is set, Rollcall creates and scales those workloads. Otherwise another tool does.
type namedWorkloads struct {
	commonWorkloads
	clients    *kube.Clients
	copySource string // the StatefulSet to copy; empty if another tool creates the workloads
	secret     string // spec.keys.secret
	images     declaredImageRestorer
	// hasRunInMultiCluster is true if the ValidatorNetwork has spec.clusters, and at least one of its validators has
	// joined the chain.
	hasRunInMultiCluster bool
}

// Layout implements Workloads.
func (w *namedWorkloads) Layout(context.Context) (roster.Layout, error) { return w.layout, nil }

// List implements Workloads.
func (w *namedWorkloads) List(ctx context.Context) (*NodeStates, error) {
	if err := w.layout.CheckClusters(); err != nil {
		return nil, err
	}
	u := &NodeStates{Layout: w.layout, ByOrdinal: map[int]NodeState{}, scaledExternally: w.copySource == ""}
	if err := w.addFromClusters(ctx, u, w.layout.NamedNodes(), w.copySource); err != nil {
		return nil, err
	}
	if err := w.images.restore(ctx, w.clients, u); err != nil {
		return nil, err
	}
	// Suppose that the ValidatorNetwork has spec.clusters, but does not assign its validators to clusters. Then only
	// the cluster of this process was searched. If validators have joined the chain, and yet no workload was found,
	// they probably run in another cluster. Reporting them as absent would corrupt the network's status, which all
	// clusters share. So return an error.
	exists := func(ordinal int) bool {
		return u.ByOrdinal[ordinal].Pod != nil || len(u.ByOrdinal[ordinal].TemplateImages) > 0
	}
	if w.hasRunInMultiCluster && !w.layout.IsMultiCluster() && !slices.ContainsFunc(w.layout.NamedNodes(), exists) {
		return nil, fault.New(fault.Config, "namespace %s of this member cluster has no workload of the network's validators", w.clients.Namespace).
			WithAdvice("run Rollcall in the member of spec.clusters that runs the validators, or name it in spec.clusters.default; if that is this cluster, install their workloads again")
	}
	return u, nil
}

// listSets returns the namespace's StatefulSets by name, with only the node container of each template.
func listSets(ctx context.Context, clients *kube.Clients) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	return sets, forEachPage(func(o metav1.ListOptions) (string, error) {
		l, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.WrapAPIError(err, "list", "statefulsets.apps", clients.Namespace, "")
		}
		for i := range l.Items {
			s := &l.Items[i]
			s.Spec.Template = corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{templateNodeContainer(s)}}}
			// Drop managedFields to save memory, unless they are needed to find who chose OnDelete, or when a
			// GitOps tool last wrote.
			if !usesOnDelete(s) && fieldmanager.GitOpsTool(s) == "" {
				s.ManagedFields = nil
			}
			sets[s.Name] = s
		}
		return l.Continue, nil
	})
}

// WatchPods implements Workloads.
func (w *namedWorkloads) WatchPods(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{}, 1)
	for _, cluster := range w.layout.Clusters() {
		watchPods(ctx, w.clients.ForCluster(cluster), changed, func(context.Context) (string, error) { return "", nil })
	}
	return changed
}

// ScaleTo implements Workloads.
func (w *namedWorkloads) ScaleTo(ctx context.Context, desired roster.Ordinals, auth WriteAuth) (changed bool, err error) {
	if w.copySource == "" {
		return false, nil
	}
	err = w.forEachChange(ctx, desired, func(name string, replicas int, _, toCreate *appsv1.StatefulSet) error {
		applied := true
		var err error
		if toCreate != nil {
			err = w.create(ctx, toCreate, auth)
		} else {
			applied, err = w.set(name).scale(ctx, auth, func(*appsv1.StatefulSet) int { return replicas })
		}
		changed = changed || applied && err == nil
		return err
	})
	return changed, err
}

// DryRunScale implements Workloads.
func (w *namedWorkloads) DryRunScale(ctx context.Context, desired roster.Ordinals) error {
	if w.copySource == "" {
		return nil
	}
	return w.forEachChange(ctx, desired, func(name string, replicas int, existing, toCreate *appsv1.StatefulSet) error {
		if toCreate == nil {
			return w.set(name).dryRunScale(ctx, existing, replicas)
		}
		return kube.RetryIdempotentWrite(ctx, func() error {
			_, err := w.clients.Kube.AppsV1().StatefulSets(w.clients.Namespace).
				Create(ctx, toCreate, metav1.CreateOptions{FieldManager: fieldmanager.RollcallName, DryRun: []string{metav1.DryRunAll}})
			return w.wrapCreateError(err, name)
		})
	})
}

func (w *namedWorkloads) set(name string) *statefulSet {
	return &statefulSet{clients: w.clients, name: name}
}

// forEachChange calls apply for each StatefulSet that differs from the desired state, which is one replica for the
// validators in desired and none for the others. It passes the desired replicas, and the existing StatefulSet or else
// the copy to create. It returns all errors joined.
func (w *namedWorkloads) forEachChange(
	ctx context.Context, desired roster.Ordinals, apply func(name string, replicas int, existing, toCreate *appsv1.StatefulSet) error,
) error {
	sets, err := listSets(ctx, w.clients)
	if err != nil {
		return err
	}
	var errs []error
	for ordinal := range w.layout.NameCount() {
		name, replicas := w.layout.StatefulSetName(ordinal), 0
		if desired.Has(ordinal) {
			replicas = 1
		}
		set := sets[name]
		var toCreate *appsv1.StatefulSet
		switch {
		case set == nil && replicas == 0, set != nil && Replicas(set) == replicas:
			continue
		case set == nil:
			if toCreate, err = w.copyFor(ctx, ordinal); err != nil {
				errs = append(errs, err)
				continue
			}
		default:
			if err := checkScaleUp(set, replicas); err != nil {
				errs = append(errs, err)
				continue
			}
			if owner := fieldmanager.ManagingTool(set); owner != "" {
				errs = append(errs, fault.New(fault.Config, "StatefulSet %s/%s is managed by %s, which would revert Rollcall's changes",
					w.clients.Namespace, name, owner).
					WithAdvice("remove spec.workload.template, so that the StatefulSet's owner starts and stops it"))
				continue
			}
		}
		errs = append(errs, apply(name, replicas, set, toCreate))
	}
	return errors.Join(errs...)
}

func (w *namedWorkloads) create(ctx context.Context, set *appsv1.StatefulSet, auth WriteAuth) error {
	if image := templateNodeContainer(set).Image; auth.CopySourceImage != "" && image != auth.CopySourceImage {
		return fault.New(fault.Transient, "StatefulSet %s is not created, because the image of its template %s has just changed to %s",
			set.Name, w.copySource, image).
			WithAdvice("%s", remedy.RunCommandAgain)
	}
	set.Annotations = map[string]string{TokenAnnotation: strconv.FormatInt(auth.Token, 10), LastReplicasAnnotation: "1", NetworkAnnotation: auth.Network}
	if err := auth.CheckLock(ctx); err != nil {
		return err
	}
	_, err := w.clients.Kube.AppsV1().StatefulSets(w.clients.Namespace).
		Create(ctx, set, metav1.CreateOptions{FieldManager: fieldmanager.RollcallName})
	return w.wrapCreateError(err, set.Name)
}

func (w *namedWorkloads) wrapCreateError(err error, name string) error {
	return kube.WrapAPIError(err, "create", "statefulsets.apps", w.clients.Namespace, name)
}
