package cosmos

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// pathVersion is an ABCI query that every Cosmos SDK application answers, no matter which modules and servers it has.
const pathVersion = "/app/version"

const otherApplicationAdvice = "check that the endpoint is a node of a Cosmos SDK chain; for another CometBFT application, " +
	"set spec.chain.adapter to cometbft, with only the chain option " + ValidatorSetOption + ": " + setFromConsensus

// UsesSDK reports whether the chain's application is built with the Cosmos SDK. Other applications may accept an
// unknown query, or reject it with any error. The result is therefore true only if a response has the SDK's codespace,
// or contains valid staking parameters.
func (a *Adapter) UsesSDK(ctx context.Context) (usesSDK bool, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		for _, path := range []string{pathStakingParams, pathVersion} {
			result, err := a.ABCIQuery(ctx, endpoint, path, nil, atLatestHeight)
			// The SDK reports a failed query in the result's code. ErrInternal therefore only indicates another
			// application, and is no reason to fail.
			if err != nil && !errors.Is(err, comet.ErrInternal) {
				return err
			}
			_, parseErr := parseStakingParams(result.Value)
			usesSDK = result.Codespace == codespaceSDK || parseErr == nil
			if usesSDK {
				break
			}
		}
		return nil
	})
	return usesSDK, err
}
