package workload

import (
	"context"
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

// Claims returns the claims on the StatefulSets that exist, by name.
func Claims(ctx context.Context, c *kube.Clients, o roster.Order) (map[string]Claim, error) {
	sets, err := existingSets(ctx, c, o)
	if err != nil {
		return nil, err
	}
	claims := map[string]Claim{}
	for _, name := range o.StatefulSets() {
		if s := sets[name]; s != nil {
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
