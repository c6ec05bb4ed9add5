package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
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
	if !strings.HasPrefix(name, EnvPrefix) && !m.c.cluster.ShowsSettings && name != m.c.cluster.ShownConfigMap {
		return nil, forbidden(ConfigMaps)
	}
	return copied[*corev1.ConfigMap](m.c.get(ctx, ConfigMaps, name))
}

// Delete implements ConfigMapInterface.
func (m configMapClient) Delete(ctx context.Context, name string, _ metav1.DeleteOptions) error {
	_, err := m.c.write(ctx, Write{Verb: "delete", Resource: ConfigMaps, Name: name, Effect: true}, func() (Object, error) { //nolint:contextcheck // the model's controllers take no context
		old, err := m.c.cluster.get(ConfigMaps, name)
		m.c.cluster.Remove(ConfigMaps, name)
		return old, err
	})
	return err
}

// patchConfigMap serves a JSON patch, and a server-side apply by the only manager of a ConfigMap.
func (c *Cluster) patchConfigMap(name string, kind types.PatchType, raw []byte, opts Options) (Object, error) {
	old, err := c.get(ConfigMaps, name)
	if kind == types.JSONPatchType {
		if err != nil {
			return nil, err
		}
		before, encodeErr := json.Marshal(old)
		patch, decodeErr := jsonpatch.DecodePatch(raw)
		raw, err = patch.Apply(before)
		if err := errors.Join(encodeErr, decodeErr, err); err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
	}
	patched := &corev1.ConfigMap{}
	if err := json.Unmarshal(raw, patched); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if old == nil {
		c.Put(ConfigMaps, patched)
		return patched, nil
	}
	return c.write(ConfigMaps, old, patched, opts)
}
