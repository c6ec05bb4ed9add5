package workload

import (
	"context"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// Claim is what the last run that changed a StatefulSet recorded on it. The zero value means
// that no run has changed the StatefulSet.
type Claim struct {
	Token   int64
	Network string
}

// StatefulSets returns the names of all StatefulSets that run, or may come to run, validators.
func (o Order) StatefulSets() []string {
	if !o.Named() {
		return []string{o.set}
	}
	names := make([]string, 0, len(o.names))
	for ordinal := range o.names {
		if !o.WatchOnly(ordinal) {
			names = append(names, o.StatefulSet(ordinal))
		}
	}
	return names
}

// Claims returns the claims on the StatefulSets that exist, by name.
func (o Order) Claims(ctx context.Context, c *kube.Clients) (map[string]Claim, error) {
	sets, err := o.existingSets(ctx, c)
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

func (o Order) existingSets(ctx context.Context, c *kube.Clients) (map[string]*appsv1.StatefulSet, error) {
	if o.Named() {
		return (&each{clients: c}).list(ctx)
	}
	s, err := c.Kube.AppsV1().StatefulSets(c.Namespace).Get(ctx, o.set, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return map[string]*appsv1.StatefulSet{}, nil
	}
	return map[string]*appsv1.StatefulSet{o.set: s}, kube.Explain(err, "get", "statefulsets.apps", c.Namespace, o.set)
}
