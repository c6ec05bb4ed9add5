package workload

import (
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Claim is the fencing token and the network of the last run that changed a workload. It is unrelated to a
// PersistentVolumeClaim. The zero value means that no run has changed the workload.
type Claim struct {
	Token   int64
	Network string
}

func claimOf(o metav1.Object) Claim {
	token, _ := strconv.ParseInt(o.GetAnnotations()[TokenAnnotation], 10, 64) // no annotation, no token
	return Claim{Token: token, Network: o.GetAnnotations()[NetworkAnnotation]}
}

// Claims returns the claims on the workloads that exist. It omits those of another member cluster that
// cannot be read: they still refuse a lower token when they are changed.
func Claims(ctx context.Context, c *kube.Clients, o roster.Order) (map[roster.Workload]Claim, error) {
	clusters := o.Clusters()
	found, errs := inEachCluster(clusters, func(cluster string) (map[roster.Workload]Claim, error) { return claimsIn(ctx, c.In(cluster), o) })
	claims := map[roster.Workload]Claim{}
	for w, node := range o.Workloads() {
		i := slices.Index(clusters, o.Cluster(node))
		if errs[i] != nil && (clusters[i] == "" || clusters[i] == c.Cluster) {
			return nil, errs[i]
		}
		if claim, exists := found[i][w]; exists || w.Kind == roster.OperatorPod {
			claims[w] = claim
		}
	}
	return claims, nil
}

// claimsIn returns at least the claims on a network's workloads in one cluster.
func claimsIn(ctx context.Context, c *kube.Clients, o roster.Order) (map[roster.Workload]Claim, error) {
	sets, err := existingSets(ctx, c, o)
	if err != nil {
		return nil, err
	}
	deployments, err := listDeployments(ctx, c, o, o.Separate())
	claims := map[roster.Workload]Claim{}
	for name, s := range sets {
		claims[roster.Workload{Kind: roster.StatefulSet, Name: name}] = claimOf(s)
	}
	for name, d := range deployments {
		claims[roster.Workload{Kind: roster.Deployment, Name: name}] = claimOf(d)
	}
	return claims, err
}

func existingSets(ctx context.Context, c *kube.Clients, o roster.Order) (map[string]*appsv1.StatefulSet, error) {
	if o.Named() || len(o.Further()) > 0 {
		return listSets(ctx, c)
	}
	s, err := c.Kube.AppsV1().StatefulSets(c.Namespace).Get(ctx, o.Pattern(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return map[string]*appsv1.StatefulSet{}, nil
	}
	return map[string]*appsv1.StatefulSet{o.Pattern(): s}, kube.Explain(err, "get", "statefulsets.apps", c.Namespace, o.Pattern())
}
