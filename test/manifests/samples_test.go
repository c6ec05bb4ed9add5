//go:build integration

package manifests

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// The API server checks the schema and its CEL rules. Only the adapter knows the chain options; creating it sends no request.
func TestEverySampleNetworkIsAccepted(t *testing.T) {
	t.Parallel()
	cp := kubetest.Start(t)
	cp.ApplyCRDs(t, filepath.Join(root, "manifests", "crds"))
	networks := dynamic.NewForConfigOrDie(cp.Config()).Resource(v1alpha1.NetworkResource).Namespace(cp.NewNamespace(t, nil))
	strict := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict}

	samples, err := filepath.Glob(filepath.Join(root, "examples", "networks", "*.yaml"))
	require.NoError(t, err)
	require.NotEmpty(t, samples)
	for _, sample := range samples {
		t.Run(filepath.Base(sample), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(sample)
			require.NoError(t, err)
			objects := kubetest.Decode(t, text)
			require.Len(t, objects, 1)
			defaulted, err := networks.Create(t.Context(), objects[0], strict)
			require.NoError(t, err)

			n := kubetest.As[v1alpha1.ValidatorNetwork](t, defaulted)
			var endpoints []chain.Endpoint
			for ordinal := range int(n.Spec.Validators) {
				endpoint := census.Endpoint(n, ordinal)
				require.NotContains(t, string(endpoint), "{", "the URL has an unknown placeholder")
				endpoints = append(endpoints, endpoint)
			}
			_, err = adapters.FromSpec(n.Spec, endpoints)
			require.NoError(t, err)
		})
	}
}
