package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// DowntimeAt returns how many blocks the validator with the given consensus address has missed, and how many it is
// allowed to miss. It queries one node and needs none of the chain's options.
func DowntimeAt(ctx context.Context, client *comet.Client, endpoint chain.Endpoint, address string) (chain.Downtime, error) {
	adapter := &Adapter{Nodes: &comet.Nodes{Client: client}}
	slashing, _, err := queryAs(ctx, adapter, endpoint, pathSlashingParams, nil, atLatestHeight, parseSlashingParams)
	if err != nil {
		return chain.Downtime{}, err
	}
	prefixes, err := adapter.queryPrefixes(ctx, endpoint, nil)
	if err != nil {
		return chain.Downtime{}, err
	}
	valcons, err := settings{consensusPrefix: prefixes.consensus}.valconsAddress(address)
	if err != nil {
		return chain.Downtime{}, err
	}
	missed, _, err := queryAs(ctx, adapter, endpoint, pathSigningInfo, signingInfoRequest(valcons), atLatestHeight, parseMissed)
	return chain.Downtime{Missed: missed, Allowed: slashing.maxMissed(), Window: slashing.window}, ignoreNotFound(err)
}
