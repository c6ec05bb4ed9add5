//go:build chain && long

package cosmos

import (
	"testing"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	_, c := localnet.Conformance(t, localnet.Options{})
	c.Name, c.StakeAmount, c.StatusAfterUnstake = "cosmos", stakeAmount, chain.Unstaking
	c.New = func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
		return New(nil, chainID, endpoints)
	}
	conformance.Run(t, *c)
}
