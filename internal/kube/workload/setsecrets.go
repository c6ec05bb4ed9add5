package workload

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// SecretsByStatefulSet returns the Secrets that each StatefulSet of the namespace references, by its name.
func SecretsByStatefulSet(ctx context.Context, clients *kube.Clients) (map[string][]string, error) {
	all := map[string][]string{}
	return all, forEachPage(func(o metav1.ListOptions) (string, error) {
		l, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).List(ctx, o)
		if err != nil {
			return "", kube.WrapAPIError(err, "list", "statefulsets.apps", clients.Namespace, "")
		}
		for i := range l.Items {
			all[l.Items[i].Name] = SecretsOf(l.Items[i].Spec.Template.Spec)
		}
		return l.Continue, nil
	})
}
