package cosmos

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

const pathSignal = "/celestia.signal.v1.Query/GetUpgrade"

// SignalledUpgrade implements chain.UpgradeSignalReporter with Celestia's x/signal.
func (a *Adapter) SignalledUpgrade(ctx context.Context, endpoint chain.Endpoint) (chain.SignalledUpgrade, error) {
	signal, _, err := queryAs(ctx, a, endpoint, pathSignal, nil, atLatestHeight, parseSignal)
	return signal, err
}

func parseSignal(raw []byte) (signal chain.SignalledUpgrade, err error) {
	upgrade, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return signal, err
	}
	err = forEachField(upgrade, func(f field) error {
		switch {
		case f.matches(fieldSignalAppVersion, protowire.VarintType):
			signal.Version = f.varint
		case f.matches(fieldSignalHeight, protowire.VarintType):
			signal.Height = int64(f.varint)
		}
		return nil
	})
	return signal, err
}
