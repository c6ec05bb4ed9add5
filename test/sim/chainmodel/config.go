package chainmodel

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.HaltHeightReporter = (*Adapter)(nil)

// Config is what the node service of the Cosmos SDK reports.
type Config struct {
	HaltHeight   int64
	HaltVariable string
}

func (n *Node) config() *Config {
	if n.HidesConfig {
		return nil
	}
	return &Config{HaltHeight: n.HaltHeight, HaltVariable: n.HaltVariable}
}

// HaltHeight implements chain.HaltHeightReporter.
func (a *Adapter) HaltHeight(ctx context.Context, e chain.Endpoint) (int64, error) {
	switch r, err := a.query(ctx, e, Query{Method: methodConfig}); {
	case err != nil:
		return 0, err
	case r.Config == nil:
		return 0, chain.ErrHaltHeightUnreported
	default:
		return r.Config.HaltHeight, nil
	}
}

// HaltVariable implements chain.HaltHeightReporter.
func (a *Adapter) HaltVariable(ctx context.Context, e chain.Endpoint) (string, error) {
	r, err := a.query(ctx, e, Query{Method: methodConfig})
	if err != nil || r.Config == nil {
		return "", err
	}
	return r.Config.HaltVariable, nil
}
