package comet

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAnInspectionHasTheAppHashInTheFormOfAHeader(t *testing.T) {
	t.Parallel()
	in, err := parseInfo([]byte(`{"response":{"data":"demo","version":"v1.2.0","last_block_height":"49","last_block_app_hash":"q83v"}}`))
	require.NoError(t, err)
	require.Equal(t, chain.Inspection{Height: 49, AppHash: "ABCDEF", Version: "v1.2.0"}, in)
	round, err := parseRound([]byte(`{"round_state":{"height/round/step":"50/7/4"}}`))
	require.NoError(t, err)
	require.Equal(t, 7, round)
	_, err = parseRound([]byte(`{}`))
	require.Error(t, err)
}
