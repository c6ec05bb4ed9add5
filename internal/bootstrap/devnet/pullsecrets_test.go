package devnet

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestEveryPodGetsThePullSecrets(t *testing.T) {
	t.Parallel()
	inTemplate := []string{"spec", "template", "spec", "imagePullSecrets"}
	paths := map[string][]string{"ServiceAccount": {"imagePullSecrets"}, "StatefulSet": inTemplate, "Job": inTemplate, "Deployment": inTemplate}
	for _, each := range []bool{false, true} {
		o := options(t, func(o *Options) { o.PullSecrets, o.StatefulSetPerValidator = []string{"registry", "123"}, each })
		network, err := o.NetworkManifest()
		require.NoError(t, err)
		own, err := o.RollcallManifest(true)
		require.NoError(t, err)
		kinds := map[string]bool{}
		for name, object := range objects(t, slices.Concat(network, []byte("---\n"), own)) {
			if path := paths[object.GetKind()]; path != nil {
				secrets, _, err := unstructured.NestedSlice(object.Object, path...)
				require.NoError(t, err)
				require.Equal(t, []any{map[string]any{"name": "registry"}, map[string]any{"name": "123"}}, secrets, name)
				kinds[object.GetKind()] = true
			}
		}
		require.Len(t, kinds, len(paths))
	}
}

func TestAPullSecretNeedsAValidName(t *testing.T) {
	t.Parallel()
	o := options(t)
	o.PullSecrets = []string{"user:password"}
	require.ErrorContains(t, o.Complete(), "not a valid name for a Secret")
}
