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

// Claim is what the last run that changed a StatefulSet recorded on it. The zero value means
// that no run has changed the StatefulSet.
type Claim struct {
	Token   int64
	Network string
}

// Claims returns the claims on the StatefulSets that exist, by name. It omits those of another member
// cluster that cannot be read: they still refuse a lower token when they are changed.
func Claims(ctx context.Context, c *kube.Clients, o roster.Order) (map[string]Claim, error) {
	clusters := o.Clusters()
	sets, errs := inEach(clusters, func(cluster string) (map[string]*appsv1.StatefulSet, error) {
		return existingSets(ctx, c.In(cluster), o)
	})
	claims := map[string]Claim{}
	for _, name := range o.StatefulSets() {
		i := slices.Index(clusters, o.ClusterOfSet(name))
		if errs[i] != nil && (clusters[i] == "" || clusters[i] == c.Cluster) {
			return nil, errs[i]
		}
		if s := sets[i][name]; s != nil && errs[i] == nil {
			token, _ := strconv.ParseInt(s.Annotations[TokenAnnotation], 10, 64) // no annotation, no token
			claims[name] = Claim{Token: token, Network: s.Annotations[NetworkAnnotation]}
		}
	}
	return claims, nil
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
