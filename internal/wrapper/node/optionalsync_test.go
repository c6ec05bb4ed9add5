package node

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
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

func TestANodeReplaysUpToAnUpgradeOrAHaltHeight(t *testing.T) {
	t.Parallel()
	const height, head = 100, 5000
	for name, c := range map[string]struct {
		upgrade, haltHeight int64
		replays             bool
	}{
		"neither":                          {},
		"an upgrade that the data has":     {upgrade: height},
		"an upgrade in the next block":     {upgrade: height + 1, replays: true},
		"a halt height that the data has":  {haltHeight: height},
		"a halt height in the next block":  {haltHeight: height + 1, replays: true},
		"the chain is at the halt height":  {haltHeight: head, replays: true},
		"a halt height ahead of the chain": {haltHeight: head + 1},
	} {
		pod := Config{HaltHeight: c.haltHeight}
		require.Equal(t, c.replays, pod.skipsUpgradeOrHalt(siblingReport{chainHeight: head, lastUpgradeHeight: c.upgrade}, height), name)
	}
}

func TestOnlyTwoBlocksProveAnOptionalStateSync(t *testing.T) {
	t.Parallel()
	const first, head = 1000, 1010
	diverged := symptoms{consensusFailed: true, cause: "wrong Block.Header.AppHash"}
	for name, c := range map[string]struct {
		height  int64
		seen    symptoms
		elapsed time.Duration
		proven  bool
		failure string
	}{
		"one block":                {height: first + 1},
		"two blocks":               {height: first + 2, proven: true},
		"another app hash":         {height: first + 1, seen: diverged, failure: "consensus has failed on the new data"},
		"no block after the first": {height: first + 1, elapsed: 2 * time.Minute, failure: "has not advanced from height 1001"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			volume, err := resync.Open(t.TempDir(), discardLogger)
			require.NoError(t, err)
			_, err = volume.BeginOptionalStateSync(0)
			require.NoError(t, err)
			require.NoError(t, volume.MarkSynced())
			proof := verification{volume: volume, stallTimeout: time.Minute}
			proof.startAtSnapshot(first)

			start := time.Unix(0, 0)
			own := &chains.Node{Height: c.height, CatchingUp: true}
			require.NoError(t, proof.checkProgress(sample{takenAt: start, status: &chains.Node{Height: first + 1}, peerHeight: head}, symptoms{}))
			err = proof.checkProgress(sample{takenAt: start.Add(c.elapsed), status: own, peerHeight: head + int64(c.elapsed.Seconds())}, c.seen)
			if c.failure == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.failure)
			}
			require.Equal(t, c.proven, proof.confirmed)
			require.Equal(t, !c.proven, volume.HasUnverifiedData())
		})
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
		c := Config{SettingsDir: t.TempDir()}
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		require.False(t, c.prefersFastestSync(logger), "without the entry")
		write(t, filepath.Join(c.SettingsDir, nodeapi.SyncModeEntry), value)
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
		require.NoError(t, pod.writeDefaultConfig(t.Context(), pod.BinaryName, "test-1", c.restoring), name)
		_, disabled := settings(t, pod.defaultsDir(), "config", "app.toml")["iavl-disable-fastnode"]
		require.Equal(t, c.disabled, disabled, name)
	}
}

func TestAPodTriesAnOptionalStateSyncThreeTimesAndForALimitedTime(t *testing.T) {
	t.Parallel()
	c := Config{SettingsDir: t.TempDir(), MemoryDir: t.TempDir()}
	write(t, filepath.Join(c.SettingsDir, nodeapi.SyncModeEntry), nodeapi.SyncFastest)
	d := dataSupplier{config: c, log: discardLogger}

	volume, err := resync.Open(t.TempDir(), discardLogger)
	require.NoError(t, err)
	optional := &optionalSync{timeout: estimateSync(0, 1, snapshot{height: 10_001}).stateSyncTimeout(), config: c}
	for range 3 {
		require.True(t, d.allowsOptionalStateSync())
		require.NoError(t, optional.begin())
	}
	require.False(t, d.allowsOptionalStateSync(), "the next container of this pod replays")

	sync := stateSync{volume: volume, optional: optional}
	err = sync.checkProgress(sample{takenAt: optional.startedAt.Add(time.Minute)}, symptoms{}, c.Name)
	require.NoError(t, err)
	err = sync.checkProgress(sample{takenAt: optional.startedAt.Add(3 * time.Minute)}, symptoms{}, c.Name)
	require.EqualError(t, err, "the state sync has not finished within 2m0s")
	searching := symptoms{stateSync: nodelog.StateSync{Searching: true}}
	require.False(t, fault.HasCode(err, fault.Transient), "an import that is too slow")
	require.True(t, fault.HasCode(sync.checkProgress(sample{takenAt: optional.startedAt.Add(3 * time.Minute)}, searching, c.Name), fault.Transient))

	d.config.MemoryDir = t.TempDir()
	d.replayInstead(err)
	require.False(t, d.allowsOptionalStateSync(), "a replay is faster than another attempt")
	require.Equal(t, err.Error(), d.config.reasonForReplay(nil))
	require.Empty(t, d.config.reasonForReplay(&sync))
}
