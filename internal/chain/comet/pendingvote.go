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

// PendingVote returns the height of a vote by the address that is not in a canonical commit yet, or
// 0 if the node has none. It searches the height that is being decided and the commit of the
// node's latest block. Unlike Commits, it verifies no signature.
func (c *Client) PendingVote(ctx context.Context, e chain.Endpoint, latest int64, address string) (height int64, err error) {
	stateErr := c.call(ctx, e, "consensus_state", nil, func(raw []byte) error {
		for _, vote := range votePattern.FindAllStringSubmatch(string(raw), -1) {
			if at, err := strconv.ParseInt(vote[2], 10, 64); err == nil && strings.HasPrefix(address, vote[1]) {
				height = max(height, at)
			}
		}
		return nil
	})
	if height > 0 || latest < 1 {
		return height, stateErr
	}
	h, err := c.commit(ctx, e, latest)
	if err != nil {
		return 0, err
	}
	for _, s := range h.signatures {
		if s.vote != chain.Absent && s.address == address {
			return latest, nil
		}
	}
	return 0, stateErr
}
