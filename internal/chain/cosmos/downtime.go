package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// DowntimeAt returns how many blocks the key with a consensus address has missed and may miss. It
// queries one node and needs none of the chain's options.
func DowntimeAt(ctx context.Context, client *comet.Client, e chain.Endpoint, address string) (chain.Downtime, error) {
	a := &Adapter{Nodes: &comet.Nodes{Client: client}}
	p, _, err := queryAs(ctx, a, e, pathSlashing, nil, 0, parseSlashingParams)
	if err != nil {
		return chain.Downtime{}, err
	}
	prefixes, err := a.queryPrefixes(ctx, e, nil)
	if err != nil {
		return chain.Downtime{}, err
	}
	valcons, err := settings{consPrefix: prefixes.consensus}.valcons(address)
	if err != nil {
		return chain.Downtime{}, err
	}
	missed, _, err := queryAs(ctx, a, e, pathSigning, signingRequest(valcons), 0, parseMissed)
	return chain.Downtime{Missed: missed, Allowed: p.maxMissed(), Window: p.window}, unlessNotFound(err)
}
