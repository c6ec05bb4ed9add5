package census_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestPasswordOfTheNodesIsInNoObject(t *testing.T) {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "node"
	n.Spec.Chain.RPC = "https://rollcall:{password}@{pod}.example:443"

	t.Setenv("ROLLCALL_RPC_PASSWORD", "")
	_, err := comet.ParseEndpoint(census.Endpoint(n, 1))
	require.Equal(t, fault.Config, fault.CodeOf(err))
	require.ErrorContains(t, err, "requires a password, but none is set; run in the network's namespace: kubectl create secret generic rollcall-settings")

	const secret = "p@ss/w:rd %7B#?{pod}"
	t.Setenv("ROLLCALL_RPC_PASSWORD", secret)
	e := census.Endpoint(n, 1)
	u, err := comet.ParseEndpoint(e)
	require.NoError(t, err)
	got, _ := u.User.Password()
	require.Equal(t, secret, got)
	require.Equal(t, "node-1.example:443", u.Host)
	require.Contains(t, e.String(), "node-1.example:443")
	require.NotContains(t, e.String(), "p@ss")
	require.NotContains(t, e.String(), "p%40ss")
	_, err = url.Parse(string(e))
	require.NoError(t, err)
}
