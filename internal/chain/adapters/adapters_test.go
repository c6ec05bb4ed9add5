package adapters_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestOneAddressForSeveralValidatorsIsRefused(t *testing.T) {
	t.Parallel()
	spec := v1alpha1.ChainSpec{Adapter: "cosmos", ChainID: "c"}
	const shared = chain.Endpoint("http://rpc.example:26657")
	_, err := adapters.New(spec, []chain.Endpoint{shared, shared})
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "{pod}")
	_, err = adapters.New(spec, []chain.Endpoint{shared})
	require.NoError(t, err, "a lone validator")
	_, err = adapters.New(v1alpha1.ChainSpec{Adapter: "pocket", ChainID: "c"}, []chain.Endpoint{shared, shared})
	require.NoError(t, err, "its nodes don't tell their keys")
	_, err = adapters.New(spec, []chain.Endpoint{"http://a:1", "http://b:1"})
	require.NoError(t, err)
}

func TestAPlaceInAListChoosesNoKey(t *testing.T) {
	t.Parallel()
	spec := v1alpha1.ValidatorNetworkSpec{Chain: v1alpha1.ChainSpec{Adapter: "cosmos", ChainID: "c", Options: map[string]string{"operatorIndex": "{ordinal}"}}}
	endpoints := []chain.Endpoint{"http://a:1"}
	_, err := adapters.FromSpec(spec, endpoints)
	require.NoError(t, err, "a pod keeps its ordinal")
	spec.Workload.Names = []string{"ana", "bob"}
	_, err = adapters.FromSpec(spec, endpoints)
	require.True(t, fault.HasCode(err, fault.Config), "%v", err)
	require.ErrorContains(t, err, "spec.workload.names")
	spec.Chain.Options["operatorIndex"] = "2"
	_, err = adapters.FromSpec(spec, endpoints)
	require.NoError(t, err)
}
