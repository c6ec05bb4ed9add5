package comet

import (
	"context"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
)

var _ chain.Inspector = (*Client)(nil)

// Inspect implements chain.Inspector.
func (c *Client) Inspect(ctx context.Context, endpoint chain.Endpoint) (inspection chain.NodeInspection, err error) {
	err = c.call(ctx, endpoint, "abci_info", nil, func(raw []byte) (err error) {
		inspection, err = parseABCIInfo(raw)
		return err
	})
	if err != nil {
		return inspection, err
	}
	// The error is ignored: many nodes disable this method, and its result only refines a diagnosis.
	_ = c.call(ctx, endpoint, "consensus_state", nil, func(raw []byte) (err error) {
		inspection.Round, inspection.Stuck, err = parseRound(raw)
		return err
	})
	return inspection, nil
}

// AppHashAfter implements chain.Inspector.
func (c *Client) AppHashAfter(ctx context.Context, endpoint chain.Endpoint, height int64) (hash string, err error) {
	err = c.call(ctx, endpoint, "commit", map[string]any{"height": fmt.Sprint(height + 1)}, func(raw []byte) error {
		var response struct {
			SignedHeader struct {
				Header struct {
					AppHash *string `json:"app_hash"`
				} `json:"header"`
			} `json:"signed_header"`
		}
		if err := decode(raw, &response); err != nil {
			return err
		}
		appHash := response.SignedHeader.Header.AppHash
		if err := requireFields("signed_header.header.app_hash", appHash != nil && isHex(*appHash)); err != nil {
			return err
		}
		hash = strings.ToUpper(*appHash)
		return nil
	})
	return hash, err
}

func parseABCIInfo(raw []byte) (chain.NodeInspection, error) {
	var result struct {
		Response struct {
			Version string         `json:"version"`
			Height  nonNegativeInt `json:"last_block_height"`
			AppHash []byte         `json:"last_block_app_hash"` // in base64, unlike a header's
		} `json:"response"`
	}
	err := decode(raw, &result)
	return chain.NodeInspection{
		Height: int64(result.Response.Height), AppHash: fmt.Sprintf("%X", result.Response.AppHash), Version: result.Response.Version,
	}, err
}

// stepPrevote is CometBFT's RoundStepPrevote.
const stepPrevote = 4

// parseRound reads the current round from consensus_state. stuck is true if the node stays in the prevote step
// although it has a quorum of prevotes.
func parseRound(raw []byte) (round int, stuck bool, err error) {
	var response struct {
		State struct {
			At    string `json:"height/round/step"`
			Votes []struct {
				Round    int    `json:"round"`
				Prevotes string `json:"prevotes_bit_array"` // such as "BA{4:xx_x} 300/400 = 0.75"
			} `json:"height_vote_set"`
		} `json:"round_state"`
	}
	if err := decode(raw, &response); err != nil {
		return 0, false, err
	}
	var step int
	if _, err := fmt.Sscanf(response.State.At, "%d/%d/%d", new(int64), &round, &step); err != nil {
		return 0, false, err
	}
	for _, votes := range response.State.Votes {
		var prevoted quorum.Power
		_, tally, _ := strings.Cut(votes.Prevotes, "} ")
		if _, err := fmt.Sscanf(tally, "%d/%d", &prevoted.Live, &prevoted.Total); err == nil && votes.Round == round {
			stuck = step == stepPrevote && prevoted.HasQuorum()
		}
	}
	return round, stuck, nil
}
