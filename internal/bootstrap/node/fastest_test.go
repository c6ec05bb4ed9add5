package node

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestWhenAStateSyncIsFasterThanAReplay(t *testing.T) {
	t.Parallel()
	const gibibyte = 1 << 30
	for name, c := range map[string]struct {
		height, initialHeight int64
		offered               snapshot
		faster                bool
	}{
		"no snapshot":                              {},
		"a new chain":                              {offered: snapshot{height: 300}},
		"a new chain with a high initial height":   {initialHeight: 9000, offered: snapshot{height: 9300}},
		"an old chain":                             {offered: snapshot{height: 5000}, faster: true},
		"a large state that a replay builds too":   {offered: snapshot{height: 5000, bytes: gibibyte}, faster: true},
		"data that is newer than the snapshot":     {height: 5050, offered: snapshot{height: 5000}},
		"slightly outdated data":                   {height: 4800, offered: snapshot{height: 5000}},
		"far outdated data":                        {height: 100, offered: snapshot{height: 5000}, faster: true},
		"far outdated data, but a large state":     {height: 100, offered: snapshot{height: 5000, bytes: gibibyte}},
		"a large state, and a week of blocks more": {height: 100, offered: snapshot{height: 600_000, bytes: gibibyte}, faster: true},
	} {
		require.Equal(t, c.faster, estimateSync(c.height, c.initialHeight, c.offered).stateSyncIsFaster(), name)
	}
}

func TestTheSyncModeIsReadAsPeopleSaveIt(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]struct{ fastest, warns bool }{
		"fastest":            {fastest: true},
		"\ufeff Fastest\r\n": {fastest: true},
		"\xff\xfef\x00a\x00s\x00t\x00e\x00s\x00t\x00": {fastest: true},
		"replay\n": {},
		"fast":     {warns: true},
		"":         {warns: true},
	} {
		c := Config{Settings: t.TempDir()}
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		require.False(t, c.prefersFastestSync(logger), "without the entry")
		write(t, filepath.Join(c.Settings, nodeapi.SyncModeEntry), value)
		require.Equal(t, want.fastest, c.prefersFastestSync(logger), "%q", value)
		require.Equal(t, want.warns, log.Len() > 0, "%q", value)
	}
}

func TestAStateSyncFromSiblingsPostponesTheFastNodeIndex(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		restoring *stateSync
		joined    string
		disabled  bool
	}{
		"from siblings":       {restoring: &stateSync{}, disabled: true},
		"an ordinary start":   {},
		"from a live network": {restoring: &stateSync{}, joined: "live-1"},
	} {
		pod := site(t)
		pod.Join.ChainID = c.joined
		require.NoError(t, pod.makeDefaults(t.Context(), pod.Program, "test-1", c.restoring), name)
		_, disabled := settings(t, pod.defaultsDir(), "config", "app.toml")["iavl-disable-fastnode"]
		require.Equal(t, c.disabled, disabled, name)
	}
}

func TestAPodTriesAnOptionalStateSyncOnceAndForALimitedTime(t *testing.T) {
	t.Parallel()
	c := Config{Settings: t.TempDir(), Memory: t.TempDir()}
	write(t, filepath.Join(c.Settings, nodeapi.SyncModeEntry), nodeapi.SyncFastest)
	d := supplier{c: c, log: quiet}
	require.True(t, d.mayChooseStateSync())

	volume, err := resync.Open(t.TempDir(), quiet)
	require.NoError(t, err)
	optional := &optionalSync{limit: estimateSync(0, 1, snapshot{height: 10_001}).limit(), attemptFile: c.attemptFile()}
	require.NoError(t, optional.begin())
	require.False(t, d.mayChooseStateSync(), "the next container of this pod replays")

	sync := stateSync{volume: volume, optional: optional}
	_, err = sync.observe(sample{at: optional.started.Add(time.Minute)}, symptoms{}, c.Name)
	require.NoError(t, err)
	_, err = sync.observe(sample{at: optional.started.Add(3 * time.Minute)}, symptoms{}, c.Name)
	require.EqualError(t, err, "the state sync has not finished within 2m0s")
}
