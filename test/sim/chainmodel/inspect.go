package chainmodel

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.Inspector = (*Adapter)(nil)

// appHash is the app hash on which the validators agree after a block.
func appHash(height int64) string { return fmt.Sprintf("%012X", height) }

func (d *Disk) inspection() chain.Inspection {
	if d.Diverged {
		return chain.Inspection{Height: d.Executed, AppHash: "BAD"}
	}
	return chain.Inspection{Height: d.Executed, AppHash: appHash(d.Executed)}
}

// Inspect implements chain.Inspector.
func (a *Adapter) Inspect(ctx context.Context, e chain.Endpoint) (chain.Inspection, error) {
	r, err := a.query(ctx, e, Query{Method: methodInspect})
	return r.Inspection, err
}

// AppHashAfter implements chain.Inspector.
func (a *Adapter) AppHashAfter(ctx context.Context, e chain.Endpoint, height int64) (string, error) {
	_, err := a.query(ctx, e, Query{Method: methodSet, From: height + 1})
	return appHash(height), err
}
