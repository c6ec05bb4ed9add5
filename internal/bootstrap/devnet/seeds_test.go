package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAJoiningNodeKeepsTheSeedsOfItsBinary(t *testing.T) {
	t.Parallel()
	require.Regexp(t, `(?m)^p2p.seeds = ""$`, settingsOf(t, options(t), "config.toml"))
	require.NotRegexp(t, `(?m)^p2p.seeds`, settingsOf(t, options(t, joining(Join{})), "config.toml"))
}
