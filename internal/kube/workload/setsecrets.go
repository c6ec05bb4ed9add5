package workload

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// SecretsBySet returns the Secrets that each StatefulSet of the namespace references, by its name.
func SecretsBySet(ctx context.Context, c *kube.Clients) (map[string][]string, error) {
	all := map[string][]string{}
	return all, pages(func(o metav1.ListOptions) (string, error) {
		l, err := c.Kube.AppsV1().StatefulSets(c.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.Explain(err, "list", "statefulsets.apps", c.Namespace, "")
		}
		for i := range l.Items {
			all[l.Items[i].Name] = SecretsOf(l.Items[i].Spec.Template.Spec)
		}
		return l.Continue, nil
	})
}
