package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// StakedAddresses returns the consensus address in every record of x/staking, including those of
// jailed and unbonded validators. It queries one node and needs none of the chain's options.
func StakedAddresses(ctx context.Context, client *comet.Client, e chain.Endpoint) (addresses []string, err error) {
	a := &Adapter{Nodes: &comet.Nodes{Client: client}}
	all, err := a.validators(ctx, e, 0)
	for _, v := range all {
		if len(v.pubKey) > 0 {
			addresses = append(addresses, keys.Address(v.pubKey))
		}
	}
	return addresses, err
}
