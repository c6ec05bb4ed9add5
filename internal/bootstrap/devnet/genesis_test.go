package devnet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
)

func TestAProfilesGenesisKeepsItsDigits(t *testing.T) {
	t.Parallel()
	p, err := profile.Parse([]byte(`{name: mine, binary: mined, options: {bech32Prefix: mine, denom: umine}, genesis: {app_state: {
		staking: {params: {max_entries: 9007199254740993}}, mint: {cap: 1234567890123456789012345, rate: 0.333333333333333333}}}}`), "mine.yaml")
	require.NoError(t, err)
	settings, err := (&Options{Profile: p, BlockTime: time.Second}).genesisYAML()
	require.NoError(t, err)
	require.Equal(t, `mint:
  cap: 1234567890123456789012345
  rate: 0.333333333333333333
slashing:
  params:
    downtime_jail_duration: 60s
staking:
  params:
    max_entries: 9007199254740993
    unbonding_time: 60s
`, settings)
}
