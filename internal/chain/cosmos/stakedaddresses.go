package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// StakedAddresses returns the consensus address in every record of x/staking, including those of
// jailed and unbonded validators. It queries one node and needs none of the chain's options.
func StakedAddresses(ctx context.Context, client *comet.Client, endpoint chain.Endpoint) (addresses []string, err error) {
	adapter := &Adapter{Nodes: &comet.Nodes{Client: client}}
	validators, err := adapter.queryValidators(ctx, endpoint, atLatestHeight)
	for _, record := range validators {
		if len(record.pubKey) > 0 {
			addresses = append(addresses, keys.Address(record.pubKey))
		}
	}
	return addresses, err
}
