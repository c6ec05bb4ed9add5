package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestADryRunOfReinstateWithoutAccessToTheNodesShowsOnlyTheEdit(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Chain.Adapter, n.Spec.Safety.MaxValidators = "cosmos", 3
	n.Spec.Retired, n.Status.Members = []string{"validator-2"}, []string{"validator-0", "validator-1"}
	responses := withNetwork(t, n)
	responses["/apis/apps/v1/namespaces/chain/statefulsets/validator"] = `{"metadata":{"name":"validator"},"spec":{"replicas":2}}`
	responses["/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"] = `{"status":{"allowed":false}}`
	denying := cluster(t, responses)

	stdout, stderr, err := typed(t, "reinstate", "validator-2", "--dry-run", denying)
	require.NoError(t, err)
	require.Contains(t, stdout, "scale-up to 3; spec.retired becomes []")
	require.Contains(t, stderr, "pods/proxy")

	_, _, err = typed(t, "reinstate", "validator-2", "--dry-run", "--output=json", denying)
	require.Equal(t, fault.Config, fault.CodeOf(err), "a script expects a plan")
	require.ErrorContains(t, err, "pods/proxy")
}
