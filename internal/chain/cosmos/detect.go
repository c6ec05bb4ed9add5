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

// UsesSDK reports whether the chain's application is built with the Cosmos SDK. Other applications may accept an
// unknown query, or reject it with any error. So only the SDK's codespace or valid staking parameters count.
func (a *Adapter) UsesSDK(ctx context.Context) (uses bool, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		for _, path := range []string{pathParams, pathVersion} {
			q, err := a.ABCIQuery(ctx, e, path, nil, 0)
			if err != nil && !errors.Is(err, comet.ErrInternal) { // the SDK returns every failure as a code
				return err
			}
			_, parseErr := parseParams(q.Value)
			uses = q.Codespace == spaceSDK || parseErr == nil
			if uses {
				break
			}
		}
		return nil
	})
	return uses, err
}
