package cosmos

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

const pathSignal = "/celestia.signal.v1.Query/GetUpgrade"

// SignalledUpgrade implements chain.Signaller by Celestia's x/signal.
func (a *Adapter) SignalledUpgrade(ctx context.Context, e chain.Endpoint) (chain.Signal, error) {
	s, _, err := ask(ctx, a, e, pathSignal, nil, 0, parseSignal)
	return s, err
}

func parseSignal(raw []byte) (s chain.Signal, err error) {
	upgrade, err := sub(raw, 1)
	if err != nil {
		return s, err
	}
	err = fields(upgrade, func(f field) error {
		switch {
		case f.is(1, protowire.VarintType):
			s.Version = f.varint
		case f.is(2, protowire.VarintType):
			s.Height = int64(f.varint)
		}
		return nil
	})
	return s, err
}
