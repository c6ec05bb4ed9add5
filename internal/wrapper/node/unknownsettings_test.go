package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestANodeStartsWithUnknownSettingsAndReportsThem(t *testing.T) {
	t.Parallel()
	c := site(t)
	write(t, c.SettingsDir+"/app.toml", `minimum-gas-price = "0.025stake"`)
	write(t, c.SettingsDir+"/config.toml", "indexer = 'null'\np2p.addr_book_strict = false")
	var log strings.Builder
	code, err := Run(t.Context(), c, slog.New(slog.NewJSONHandler(&log, nil)))
	require.NoError(t, err)
	require.Equal(t, 42, code)
	require.Equal(t, []string{
		`unknown setting "minimum-gas-price" in app.toml may have no effect; the nearest known key is "minimum-gas-prices" in app.toml`,
		`unknown setting "indexer" in config.toml may have no effect; the nearest known key is "tx_index.indexer" in config.toml`,
	}, nodeapi.ParseReports(log.String()).Prepared.UnknownSettings)
	require.Equal(t, 2, strings.Count(log.String(), `"WARN","msg":"unknown setting`))
	require.NotContains(t, log.String(), "0.025stake")
	require.Contains(t, settings(t, c.Home, "saw-app.toml"), "minimum-gas-price")
}

func TestTheNearestKnownSetting(t *testing.T) {
	t.Parallel()
	defaults := settingsFiles{"config.toml": "p2p.seeds = ''", "app.toml": "pruning = ''\napi.enable = true\ngrpc.enable = true\ntelemetry.enabled = true"}
	for _, c := range []struct{ file, key, want string }{
		{"config.toml", "pruning", `"pruning" in app.toml$`},
		{"app.toml", "api.pruning", `"pruning" in app.toml$`},
		{"app.toml", "gprc.enable", `"grpc.enable" in app.toml$`},
		{"app.toml", "api.enabled", `"api.enable" in app.toml$`},
		{"app.toml", "wasm.query_gas_limit", `may have no effect$`},
		{"app.toml", "api", `may have no effect$`},
		{"apps.toml", "pruning", `is ignored.*"pruning" in app.toml$`},
	} {
		warnings := unknownSettings(settingsFiles{c.file: c.key + " = 1"}, defaults)
		require.Len(t, warnings, 1, c.key)
		require.Regexp(t, c.want, warnings[0])
	}
}

func TestWarningsAboutSettingsAreBounded(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	for i := range maxUnknownSettingWarnings + 5 {
		fmt.Fprintf(&text, "%s%d = 1\n", strings.Repeat("x", 5000), i)
	}
	warnings := unknownSettings(settingsFiles{"app.toml": text.String()}, settingsFiles{"app.toml": ""})
	require.Equal(t, []string{"further unknown settings: 5"}, warnings[maxUnknownSettingWarnings:])
	require.Less(t, len(warnings[0]), 2*maxNameLength)
}
