package adopt

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// inventory holds the objects of the namespace in one Kubernetes cluster.
type inventory struct {
	namespace   string
	pods        []corev1.Pod // without finished pods
	services    []corev1.Service
	sets        []appsv1.StatefulSet
	deployments []appsv1.Deployment
	networks    []*v1alpha1.ValidatorNetwork
}

// takeInventory lists the objects of the namespace in every cluster, and checks whether the installed Rollcall is recent enough.
func (a *adoption) takeInventory(ctx context.Context) error {
	a.inventories = map[string]*inventory{}
	for _, cluster := range a.clusters() {
		in := &inventory{}
		if err := in.read(ctx, a.clients.ForCluster(cluster), !slices.Contains(a.ClustersWithoutCRDs, cluster)); err != nil {
			return kube.WrapWithCluster(cluster, err)
		}
		a.inventories[cluster] = in
		if a.inventory == nil || cluster == a.clients.Cluster {
			a.inventory = in
		}
	}
	return a.checkInstallation(ctx)
}

// allNetworks returns an inventory with only the ValidatorNetworks, from all clusters. If several clusters store a network, it prefers the
// copy in the cluster that the user has selected.
func (a *adoption) allNetworks() *inventory {
	all := &inventory{networks: slices.Clone(a.networks)}
	for _, cluster := range a.Clusters {
		for _, n := range a.inventoryOf(cluster).networks {
			if all.networkNamed(n.Name) == nil {
				all.networks = append(all.networks, n)
			}
		}
	}
	return all
}

func (in *inventory) read(ctx context.Context, clients *kube.Clients, hasCRDs bool) error {
	client, ns, all := clients.Kube, clients.Namespace, metav1.ListOptions{}
	pods, err := client.CoreV1().Pods(ns).List(ctx, all)
	if err != nil {
		return kube.WrapAPIError(err, "list", "pods", ns, "")
	}
	services, err := client.CoreV1().Services(ns).List(ctx, all)
	if err != nil {
		return kube.WrapAPIError(err, "list", "services", ns, "")
	}
	sets, err := client.AppsV1().StatefulSets(ns).List(ctx, all)
	if err != nil {
		return kube.WrapAPIError(err, "list", "statefulsets.apps", ns, "")
	}
	deployments, err := client.AppsV1().Deployments(ns).List(ctx, all)
	if err != nil {
		return kube.WrapAPIError(err, "list", "deployments.apps", ns, "")
	}
	var networks []*v1alpha1.ValidatorNetwork
	if hasCRDs {
		networks, err = network.Open(clients, "").OtherNetworks(ctx)
	}
	*in = inventory{
		namespace: ns, services: services.Items, sets: sets.Items, deployments: deployments.Items, networks: networks,
		pods: slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return workload.IsFinished(&p) }),
	}
	return err
}

// matchesOnly reports whether selector matches the pod p, and no other pod of the namespace.
func (in *inventory) matchesOnly(selector labels.Set, p *corev1.Pod) bool {
	return selects(selector, p) && !slices.ContainsFunc(in.pods, func(other corev1.Pod) bool {
		return other.Name != p.Name && selects(selector, &other)
	})
}

func selects(selector labels.Set, p *corev1.Pod) bool {
	return len(selector) > 0 && selector.AsSelectorPreValidated().Matches(labels.Set(p.Labels))
}
