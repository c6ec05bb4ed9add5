package node

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

func TestAWALFileIsDeletedOnlyAfterLaterBlocks(t *testing.T) {
	t.Parallel()
	w := walTrimmer{home: t.TempDir()}
	remaining := func(heights ...int64) (names []string) {
		for _, height := range heights {
			w.trim(height)
		}
		paths, err := filepath.Glob(filepath.Join(w.home, walDir, "*"))
		require.NoError(t, err)
		for _, path := range paths {
			names = append(names, filepath.Base(path))
		}
		return names
	}
	writeFiles(t, w.home, map[string]string{walDir + "/wal": "", walDir + "/wal.999": "", walDir + "/wal.CORRUPTED": ""})
	require.Len(t, remaining(10, 13, 100, 100, 100), 3, "the chain is halted, and the file may have votes for the next height")
	writeFiles(t, w.home, map[string]string{walDir + "/wal.1000": ""})
	require.Equal(t, []string{"wal", "wal.1000", "wal.CORRUPTED"}, remaining(103))
	require.Equal(t, []string{"wal", "wal.CORRUPTED"}, remaining(104, 107))
}

func TestTheIndexOfBlockEventsIsDeletedOnlyFromAFillingVolume(t *testing.T) {
	t.Parallel()
	const megabyte = 1 << 20
	for name, c := range map[string]struct {
		space        volumeSpace
		transactions int
		deleted      bool
		failure      string
	}{
		"a filling volume":            {space: volumeSpace{bytes: megabyte, free: 0.2}, transactions: 10, deleted: true},
		"enough space":                {space: volumeSpace{bytes: megabyte, free: 0.3}, transactions: 10},
		"other data fills the volume": {space: volumeSpace{bytes: 100 * megabyte, free: 0.2}, transactions: 10},
		"transactions fill it":        {space: volumeSpace{bytes: 5 * megabyte, free: 0.2}, transactions: 5000},
		"too much to copy":            {space: volumeSpace{bytes: megabyte, free: 0.2}, transactions: 10, failure: "too much to copy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transactions := map[string]string{}
			for i := range c.transactions {
				transactions[fmt.Sprint("\x01hash", i)], transactions[fmt.Sprint("tx.height/", i)] = rand.Text(), rand.Text()
			}
			all := maps.Clone(transactions)
			for i := range 3000 {
				all[fmt.Sprint(blockEventsPrefix, i)] = rand.Text()
			}
			home := t.TempDir()
			writeDatabase(t, filepath.Join(home, indexDB), all)
			writeDatabase(t, filepath.Join(home, indexDB+".part"), map[string]string{"left by": "a killed process"})

			if c.failure != "" { // a sparse file stands in for many transactions
				write(t, filepath.Join(home, indexDB, "large"), "")
				require.NoError(t, os.Truncate(filepath.Join(home, indexDB, "large"), maxCopiedBytes+megabyte))
			}

			if err := blockEvents().deleteIfNeeded(home, c.space, discardLogger); c.failure == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.failure)
			}
			if c.deleted {
				all = transactions
			}
			require.Equal(t, all, readDatabase(t, filepath.Join(home, indexDB)))
			require.NoDirExists(t, filepath.Join(home, indexDB+".part"))
		})
	}
}

func TestOnlyTheCommitInfoOfPrunedStatesIsDeleted(t *testing.T) {
	t.Parallel()
	const latest = 5000
	for name, c := range map[string]struct {
		settings, latestValue string
		lowestKept            int
		failure               string
	}{
		"pruned states":     {settings: "pruning = 'custom'\npruning-keep-recent = '500'", latestValue: "\x08\x88\x27", lowestKept: 3500},
		"an archive":        {settings: "pruning = 'nothing'\npruning-keep-recent = '0'", latestValue: "\x08\x88\x27", lowestKept: 1},
		"an unknown format": {settings: "pruning = 'custom'\npruning-keep-recent = 500", latestValue: "5000", lowestKept: 1, failure: "unknown format"},
	} {
		want := map[string]string{"s/latest": c.latestValue, "s/k:bank/s1": "a node", snapshotSeriesKey: "heights", "r": "another key"}
		all := maps.Clone(want)
		for height := 1; height <= latest; height++ {
			key := fmt.Sprint("s/", height)
			all[key] = rand.Text()
			if height >= c.lowestKept {
				want[key] = all[key]
			}
		}
		home := t.TempDir()
		writeFiles(t, home, map[string]string{"config/app.toml": c.settings})
		writeDatabase(t, filepath.Join(home, join.AppDB), all)
		var err error
		for _, data := range leftoversOf(home) {
			err = data.deleteIfNeeded(home, volumeSpace{bytes: 1 << 20, free: 0.2}, discardLogger)
		}
		if c.failure == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.failure)
		}
		require.Equal(t, want, readDatabase(t, filepath.Join(home, join.AppDB)), name)
	}
}

func TestValidatorsRestartForTheirIndexInTurn(t *testing.T) {
	t.Parallel()
	low, critical := volumeSpace{free: 0.2}, volumeSpace{free: 0.05}
	restarting := func(height int64, voteOfD chains.Vote, space volumeSpace) (addresses string) {
		votes := map[string]chains.Vote{"A": chains.VoteForBlock, "B": chains.VoteForBlock, "C": chains.VoteForBlock, "D": voteOfD}
		for _, address := range []string{"A", "B", "C", "D"} {
			if mayRestartAfter(chains.Commit{Height: height, Votes: votes}, address, space) {
				addresses += address
			}
		}
		return addresses
	}
	require.Equal(t, "A", restarting(404, chains.VoteForBlock, low))
	require.Empty(t, restarting(405, chains.VoteForBlock, low))
	require.Equal(t, "B", restarting(410, chains.VoteForBlock, low))
	require.Empty(t, restarting(410, chains.VoteForNil, low), "the chain cannot spare a second validator")
	require.Equal(t, "B", restarting(410, chains.VoteForNil, critical), "a pause is better than a full volume")
	require.True(t, mayRestartAfter(chains.Commit{Votes: map[string]chains.Vote{"A": chains.VoteForNil}}, "not staked", low))
}

func TestOnlyADevnetThatPrunesItsBlocksGivesUpItsIndex(t *testing.T) {
	t.Parallel()
	c := site(t)
	require.Nil(t, c.limitGrowth(false, discardLogger).index)
	write(t, filepath.Join(c.SettingsDir, "app.toml"), "min-retain-blocks = 1000")
	require.NotNil(t, c.limitGrowth(false, discardLogger).index)
	c.Join.ChainID = "live-1"
	require.Nil(t, c.limitGrowth(false, discardLogger))
}
