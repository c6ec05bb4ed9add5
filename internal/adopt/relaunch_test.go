package adopt

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestAdoptNamesTheNetworkOfThePreviousChain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		workload map[string]any
		refused  bool
	}{
		"a shared StatefulSet":   {map[string]any{"statefulSet": "val"}, true},
		"a StatefulSet for each": {map[string]any{"statefulSet": "{name}", "names": []any{"val"}}, true},
		"other workloads":        {map[string]any{"statefulSet": "other"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.set("val", 1)
			old := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"chain": map[string]any{"chainID": "old-1"}, "workload": c.workload}}}
			old.SetGroupVersionKind(v1alpha1.NetworkKind)
			old.SetName("old")
			_, err := s.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace("ns").Create(t.Context(), old, metav1.CreateOptions{})
			require.NoError(t, err)
			if _, err = s.try(Options{}); !c.refused {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, "belong to ValidatorNetwork old of chain old-1")
			require.ErrorContains(t, err, "forget-chain")
			require.Equal(t, fault.Refused, fault.CodeOf(err))
		})
	}
}
