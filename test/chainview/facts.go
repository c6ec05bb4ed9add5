package chainview

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// Status is what a node says of itself.
type Status struct {
	Height      int64 `json:"latest_block_height,string"`
	CatchingUp  bool  `json:"catching_up"`
	VotingPower int64 `json:"voting_power,string"`
}

// Status asks the node about itself.
func (n Node) Status(ctx context.Context) (s Status, err error) {
	err = n.RPC(ctx, "status", nil, &struct {
		Sync      *Status `json:"sync_info"`
		Validator *Status `json:"validator_info"`
	}{&s, &s})
	return s, err
}

// Height is the node's latest block.
func (n Node) Height(ctx context.Context) (int64, error) {
	s, err := n.Status(ctx)
	return s.Height, err
}

// Peers returns the IDs of the node's peers.
func (n Node) Peers(ctx context.Context) (ids []string, err error) {
	var info struct {
		Peers []struct {
			Node struct{ ID string } `json:"node_info"`
		}
	}
	err = n.RPC(ctx, "net_info", nil, &info)
	for _, p := range info.Peers {
		ids = append(ids, p.Node.ID)
	}
	return ids, err
}

// Power returns the voting powers in the consensus set at a height, by address.
func (n Node) Power(ctx context.Context, height int64) (map[string]int64, error) {
	var set struct {
		Validators []struct {
			Address string
			Power   int64 `json:"voting_power,string"`
		}
	}
	err := n.RPC(ctx, "validators", map[string]string{"height": fmt.Sprint(height), "per_page": "100"}, &set)
	powers := map[string]int64{}
	for _, v := range set.Validators {
		powers[v.Address] = v.Power
	}
	return powers, err
}

// Commit is who signed a block.
type Commit struct {
	Height  int64
	Signers []string // addresses
	Members int      // how many were to
}

// Commit at a height. Only below the latest is the answer the same on all nodes.
func (n Node) Commit(ctx context.Context, height int64) (c Commit, err error) {
	var s struct {
		Header struct {
			Commit struct {
				Signatures []struct {
					Flag    int    `json:"block_id_flag"`
					Address string `json:"validator_address"`
				}
			}
		} `json:"signed_header"`
	}
	c.Height = height
	err = n.RPC(ctx, "commit", map[string]string{"height": fmt.Sprint(height)}, &s)
	for _, v := range s.Header.Commit.Signatures {
		c.Members++
		if v.Flag == 2 { // for the block; 1 is absent, 3 is for nil
			c.Signers = append(c.Signers, v.Address)
		}
	}
	return c, err
}

// Lately returns an error unless there are so many blocks below the latest, each signed as wanted.
func (n Node) Lately(ctx context.Context, blocks int64, wanted func(Commit) bool) error {
	head, err := n.Height(ctx)
	if err == nil && head <= blocks {
		return fmt.Errorf("the chain is at block %d", head)
	}
	for h := head - blocks; err == nil && h < head; h++ {
		var c Commit
		if c, err = n.Commit(ctx, h); err == nil && !wanted(c) {
			return fmt.Errorf("%d of %d signed block %d: %v", len(c.Signers), c.Members, h, c.Signers)
		}
	}
	return err
}

// Block is the head of one.
type Block struct {
	Height   int64
	Time     time.Time
	Txs      int64
	Evidence bool // of a validator that signed twice
}

// Blocks returns those of the heights from to to, oldest first.
func (n Node) Blocks(ctx context.Context, from, to int64) (out []Block, err error) {
	const page = 20 // CometBFT's own limit
	// The root of an empty list, by the rules of CometBFT's Merkle tree.
	empty := fmt.Sprintf("%X", sha256.Sum256(nil))
	for low := from; low <= to; low += page {
		var s struct {
			Metas []struct {
				Header struct {
					Height   int64 `json:",string"`
					Time     time.Time
					Evidence string `json:"evidence_hash"`
				}
				Txs int64 `json:"num_txs,string"`
			} `json:"block_metas"`
		}
		high := min(low+page-1, to)
		if err := n.RPC(ctx, "blockchain", map[string]string{"minHeight": fmt.Sprint(low), "maxHeight": fmt.Sprint(high)}, &s); err != nil {
			return nil, err
		}
		if len(s.Metas) != int(high-low+1) {
			return nil, fmt.Errorf("%d blocks from %d to %d", len(s.Metas), low, high)
		}
		for _, m := range slices.Backward(s.Metas) { // newest first
			// CometBFT raises its height before it writes a block, and returns null for a block whose write has failed.
			if want := from + int64(len(out)); m.Header.Height != want {
				return nil, fmt.Errorf("the node has not stored block %d", want)
			}
			out = append(out, Block{m.Header.Height, m.Header.Time, m.Txs, m.Header.Evidence != empty})
		}
	}
	return out, nil
}
