package cosmos

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

const pathSignal = "/celestia.signal.v1.Query/GetUpgrade"

// SignalledUpgrade implements chain.Signaller with Celestia's x/signal.
func (a *Adapter) SignalledUpgrade(ctx context.Context, e chain.Endpoint) (chain.Signal, error) {
	s, _, err := queryAs(ctx, a, e, pathSignal, nil, 0, parseSignal)
	return s, err
}

func parseSignal(raw []byte) (s chain.Signal, err error) {
	upgrade, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return s, err
	}
	err = forEachField(upgrade, func(f field) error {
		switch {
		case f.is(fieldSignalAppVersion, protowire.VarintType):
			s.Version = f.varint
		case f.is(fieldSignalHeight, protowire.VarintType):
			s.Height = int64(f.varint)
		}
		return nil
	})
	return s, err
}
