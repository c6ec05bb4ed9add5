package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestAnArchiveBringsOnlyAnUpgradeThatTheNodeMustApply(t *testing.T) {
	t.Parallel()
	const (
		older, past     = `{"name":"v1","height":20}`, `{"name":"V2","height":80}`
		next, future    = `{"name":"v3","height":91}`, `{"name":"v4","height":200}`
		file            = "data/upgrade-info.json"
		genesis, v1, v2 = "cosmovisor/genesis/bin/d", "cosmovisor/upgrades/v1/bin/d", "cosmovisor/upgrades/v2/bin/d"
	)
	type content = map[string]string
	for name, c := range map[string]struct {
		volume          content
		published, want string
		pebble          bool
	}{
		"joined after the upgrade":     {volume: content{genesis: ""}, published: past},
		"a new volume":                 {published: past},
		"its own file stays":           {volume: content{file: past}, published: `{"name":"V2","height":80,"info":"another binary"}`, want: past},
		"the archive has none":         {volume: content{file: past}, want: past},
		"the archive ends at the halt": {volume: content{file: past}, published: next, want: next},
		"a missed upgrade":             {volume: content{file: older, v2: ""}, published: past, want: past},
		"no downgrade":                 {volume: content{v1: "", "cosmovisor/current/upgrade-info.json": past}, published: older},
		"no early switch":              {volume: content{file: future}, published: future},
		"damaged files":                {volume: content{file: "{"}, published: "["},
		"an unknown height":            {pebble: true, published: next, want: next},
		"the same under Cosmovisor":    {pebble: true, volume: content{genesis: ""}, published: past},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home, source := fakeHome(t, "a-1", 60, "old"), fakeHome(t, "a-1", 90, "new")
			for path, text := range c.volume {
				write(t, home, path, text)
			}
			if c.published != "" {
				write(t, source, file, c.published)
			}
			if c.pebble {
				write(t, home, "data/state.db/OPTIONS-000003", "")
				write(t, source, "data/state.db/OPTIONS-000003", "")
			}
			before, r := files(t, home), nodeapi.ResyncRequest{ID: "x", ChainID: "a-1"}
			r.SnapshotURL, _ = publish(t, source, 0)
			require.NoError(t, Restore(t.Context(), home, r, quiet))
			require.Equal(t, c.want, files(t, home)[file])

			r.FinalAction = nodeapi.RestorePreviousData
			require.ErrorContains(t, Restore(t.Context(), home, r, quiet), "withdrawn")
			require.Equal(t, before, files(t, home))
		})
	}
}
