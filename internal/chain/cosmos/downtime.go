package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// DowntimeAt returns how many blocks the key with a consensus address has missed and may miss. It
// asks one node and needs none of the chain's options.
func DowntimeAt(ctx context.Context, client *comet.Client, e chain.Endpoint, address string) (chain.Downtime, error) {
	a := &Adapter{Nodes: &comet.Nodes{Client: client}}
	p, _, err := ask(ctx, a, e, pathSlashing, nil, 0, parsePatience)
	if err != nil {
		return chain.Downtime{}, err
	}
	prefixes, err := a.prefixes(ctx, e, nil)
	if err != nil {
		return chain.Downtime{}, err
	}
	valcons, err := settings{consPrefix: prefixes.consensus}.valcons(address)
	if err != nil {
		return chain.Downtime{}, err
	}
	missed, _, err := ask(ctx, a, e, pathSigning, message(nil).str(1, valcons), 0, parseMissed)
	return chain.Downtime{Missed: missed, Allowed: p.most(), Window: p.window}, unlessNotFound(err)
}
