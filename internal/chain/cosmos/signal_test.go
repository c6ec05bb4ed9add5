package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestASignalledUpgradeIsDecoded(t *testing.T) {
	t.Parallel()
	s, err := parseSignal(message{}.addMessage(1, message{}.addUint(1, 4).addUint(2, 6680339)))
	require.NoError(t, err)
	require.Equal(t, chain.SignalledUpgrade{Version: 4, Height: 6680339}, s)
	s, err = parseSignal(nil)
	require.NoError(t, err, "no upgrade is scheduled")
	require.Zero(t, s)
}
