package genesis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestTheDefaultGenesisMustHaveTheNetworksChainID(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]fault.Code{"x-1": fault.OK, "x-2": fault.Config} {
		adapter, err := cosmos.New(nil, id, []chain.Endpoint{"http://validator-0.invalid"}) // Make sends no request
		require.NoError(t, err)
		text, err := Build([]byte(defaults), Network{Chain: adapter, Denom: "umine"})
		require.Equal(t, want, fault.CodeOf(err), "%s: %v", id, err)
		require.Equal(t, want == fault.OK, len(text) > 0, id)
	}
}
