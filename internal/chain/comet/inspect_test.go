package comet

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAnInspectionHasTheAppHashInTheFormOfAHeader(t *testing.T) {
	t.Parallel()
	in, err := parseABCIInfo([]byte(`{"response":{"data":"demo","version":"v1.2.0","last_block_height":"49","last_block_app_hash":"q83v"}}`))
	require.NoError(t, err)
	require.Equal(t, chain.NodeInspection{Height: 49, AppHash: "ABCDEF", Version: "v1.2.0"}, in)
	round, _, err := parseRound([]byte(`{"round_state":{"height/round/step":"50/7/4"}}`))
	require.NoError(t, err)
	require.Equal(t, 7, round)
	_, _, err = parseRound([]byte(`{}`))
	require.Error(t, err)
}

// The state was recorded from celestia-appd after a restart within a round.
func TestANodeIsStuckIfAQuorumOfPrevotesHasNotEndedTheStep(t *testing.T) {
	t.Parallel()
	recorded, err := os.ReadFile("testdata/stuck_round.json")
	require.NoError(t, err)
	for name, c := range map[string]struct {
		from, to string
		stuck    bool
	}{
		"as recorded":           {stuck: true},
		"exactly two thirds":    {from: "400/400", to: "400/600"},
		"in the next step":      {from: "181/0/4", to: "181/0/5"},
		"awaiting the proposal": {from: "181/0/4", to: "181/0/3"},
		"in the next round":     {from: "181/0/4", to: "181/1/4"},
		"an unknown format":     {from: "400/400", to: "all"},
	} {
		_, stuck, err := parseRound([]byte(strings.Replace(string(recorded), c.from, c.to, 1)))
		require.NoError(t, err, name)
		require.Equal(t, c.stuck, stuck, name)
	}
}
