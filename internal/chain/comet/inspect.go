package comet

import (
	"context"
	"fmt"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.Inspector = (*Client)(nil)

// Inspect implements chain.Inspector.
func (c *Client) Inspect(ctx context.Context, e chain.Endpoint) (in chain.Inspection, err error) {
	err = c.call(ctx, e, "abci_info", nil, func(raw []byte) (err error) {
		in, err = parseInfo(raw)
		return err
	})
	if err != nil {
		return in, err
	}
	// Many nodes disable this method, and the round is only shown to users.
	_ = c.call(ctx, e, "consensus_state", nil, func(raw []byte) (err error) {
		in.Round, err = parseRound(raw)
		return err
	})
	return in, nil
}

// AppHashAfter implements chain.Inspector.
func (c *Client) AppHashAfter(ctx context.Context, e chain.Endpoint, height int64) (hash string, err error) {
	err = c.call(ctx, e, "commit", map[string]any{"height": fmt.Sprint(height + 1)}, func(raw []byte) error {
		var r struct {
			SignedHeader struct {
				Header struct {
					AppHash *string `json:"app_hash"`
				} `json:"header"`
			} `json:"signed_header"`
		}
		if err := decode(raw, &r); err != nil {
			return err
		}
		found := r.SignedHeader.Header.AppHash
		if err := missing("signed_header.header.app_hash", found != nil && isHex(*found)); err != nil {
			return err
		}
		hash = strings.ToUpper(*found)
		return nil
	})
	return hash, err
}

func parseInfo(raw []byte) (chain.Inspection, error) {
	var r struct {
		Response struct {
			Version string  `json:"version"`
			Height  natural `json:"last_block_height"`
			AppHash []byte  `json:"last_block_app_hash"` // in base64, unlike a header's
		} `json:"response"`
	}
	err := decode(raw, &r)
	return chain.Inspection{Height: int64(r.Response.Height), AppHash: fmt.Sprintf("%X", r.Response.AppHash), Version: r.Response.Version}, err
}

func parseRound(raw []byte) (round int, err error) {
	var r struct {
		State struct {
			At string `json:"height/round/step"`
		} `json:"round_state"`
	}
	if err := decode(raw, &r); err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(r.State.At, "%d/%d/", new(int64), &round)
	return round, err
}
