package cosmos

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestTheGasPriceOfCelestia(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ network, node, want string }{
		"a node without a setting": {"1000000000000", "", "0.004utia"},
		"a node with a setting":    {"1000000000000", "0.002utia", "0.002utia"},
		"a higher network minimum": {"8000000000000000", "", "0.01utia"},
	} {
		f := newFake(t)
		f.answers["/celestia.minfee.v1.Query/NetworkMinGasPrice"] = message(nil).addString(1, c.network)
		f.answers[pathNodeConfig] = message(nil).addString(1, c.node)
		a := adapterWith(t, map[string]string{"denom": "utia"}, f)
		var got coinPrice
		require.NoError(t, a.TryEndpoints(t.Context(), func(ctx context.Context, e chain.Endpoint) (err error) {
			got, err = a.currentGasPrice(ctx, e)
			return err
		}))
		require.Equal(t, c.want, got.String(), name)
	}
}
