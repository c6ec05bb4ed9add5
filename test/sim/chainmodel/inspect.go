package chainmodel

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.Inspector = (*Adapter)(nil)

// appHash is the app hash after a block.
func appHash(height int64, forked bool) string {
	if forked {
		return fmt.Sprintf("F%011X", height)
	}
	return fmt.Sprintf("%012X", height)
}

func (c *Chain) inspection(n *Node) chain.NodeInspection {
	d := n.Disk
	if d.Diverged {
		return chain.NodeInspection{Height: d.Executed, AppHash: "BAD"}
	}
	return chain.NodeInspection{Height: d.Executed, AppHash: appHash(d.Executed, c.forked(d)), Stuck: n.Synced && n.stuck()}
}

// headerHash is the app hash in the header of a block. For the next block it is the node's own.
func (c *Chain) headerHash(d *Disk, height int64) string {
	if height > c.Height() {
		return appHash(height-1, c.forked(d))
	}
	return appHash(height-1, c.blocks[height].forked)
}

// Inspect implements chain.Inspector.
func (a *Adapter) Inspect(ctx context.Context, e chain.Endpoint) (chain.NodeInspection, error) {
	r, err := a.query(ctx, e, Query{Method: methodInspect})
	return r.Inspection, err
}

// AppHashAfter implements chain.Inspector.
func (a *Adapter) AppHashAfter(ctx context.Context, e chain.Endpoint, height int64) (string, error) {
	r, err := a.query(ctx, e, Query{Method: methodSet, From: height + 1})
	return r.AppHash, err
}
