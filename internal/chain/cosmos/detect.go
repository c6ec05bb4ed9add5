package cosmos

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// pathVersion is served by the SDK's BaseApp, whatever its modules and servers.
const pathVersion = "/app/version"

const otherApplicationHint = "check that the endpoint is a node of a Cosmos SDK chain; for another CometBFT application, " +
	"set spec.chain.adapter to cometbft, with only the chain option " + SetOption + ": " + fromConsensus

// UsesSDK reports whether the chain's application is built with the Cosmos SDK. Other applications reject an
// unknown query in their own words, or accept it. So only the SDK's codespace or valid staking parameters count.
func (a *Adapter) UsesSDK(ctx context.Context) (uses bool, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		for _, path := range []string{pathParams, pathVersion} {
			q, err := a.ABCIQuery(ctx, e, path, nil, 0)
			if err != nil && !errors.Is(err, comet.ErrInternal) { // the SDK returns every failure as a code
				return err
			}
			_, invalid := parseParams(q.Value)
			if uses = q.Codespace == spaceSDK || invalid == nil; uses {
				break
			}
		}
		return nil
	})
	return uses, err
}
