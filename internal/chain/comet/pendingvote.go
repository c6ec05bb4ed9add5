package comet

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// votePattern matches a vote as consensus_state prints it: the validator's index, the first six
// bytes of its address, and the height (types.Vote.String in CometBFT).
var votePattern = regexp.MustCompile(`Vote\{\d+:([0-9A-F]{12}) (\d{1,18})/`)

// PendingVoteHeight finds a vote of the validator with the given address that is too recent for Commits to report. It
// returns the vote's height, or 0 if the node knows no such vote. It searches the votes for the block that is being
// decided, and then the commit of the node's latest block, which is not canonical yet. Unlike Commits, it verifies no
// signature.
func (c *Client) PendingVoteHeight(ctx context.Context, endpoint chain.Endpoint, latestHeight int64, address string) (height int64, err error) {
	stateErr := c.call(ctx, endpoint, "consensus_state", nil, func(raw []byte) error {
		for _, vote := range votePattern.FindAllStringSubmatch(string(raw), -1) {
			if voteHeight, err := strconv.ParseInt(vote[2], 10, 64); err == nil && strings.HasPrefix(address, vote[1]) {
				height = max(height, voteHeight)
			}
		}
		return nil
	})
	if height > 0 || latestHeight < 1 {
		return height, stateErr
	}
	header, err := c.querySignedHeader(ctx, endpoint, latestHeight)
	if err != nil {
		return 0, err
	}
	for _, commitSig := range header.signatures {
		if commitSig.vote != chain.VoteAbsent && commitSig.address == address {
			return latestHeight, nil
		}
	}
	return 0, stateErr
}
