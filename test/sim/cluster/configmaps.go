package cluster

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
)

type configMapClient struct {
	coreclient.ConfigMapInterface
	c *connection
}

// ConfigMaps implements CoreV1Interface.
func (g coreGroup) ConfigMaps(namespace string) coreclient.ConfigMapInterface {
	return configMapClient{g.CoreV1Interface.ConfigMaps(namespace), g.c}
}

// Patch implements ConfigMapInterface.
func (m configMapClient) Patch(ctx context.Context, name string, kind types.PatchType, patch []byte, opts metav1.PatchOptions, _ ...string) (*corev1.ConfigMap, error) {
	return copied[*corev1.ConfigMap](m.c.patch(ctx, ConfigMaps, name, kind, patch, Options{Manager: opts.FieldManager, DryRun: len(opts.DryRun) > 0}))
}

// EnvPrefix begins the names of the only ConfigMaps that the runs may get.
const EnvPrefix = "env-"

// Get implements ConfigMapInterface.
func (m configMapClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (*corev1.ConfigMap, error) {
	if !strings.HasPrefix(name, EnvPrefix) {
		return nil, forbidden(ConfigMaps)
	}
	return copied[*corev1.ConfigMap](m.c.get(ctx, ConfigMaps, name))
}
