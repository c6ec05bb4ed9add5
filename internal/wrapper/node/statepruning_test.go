package node

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

func encodeHeights(heights ...uint64) (encoded []byte) {
	for _, height := range heights {
		encoded = binary.BigEndian.AppendUint64(encoded, height)
	}
	return encoded
}

// writeDatabase creates a goleveldb.
func writeDatabase(t *testing.T, dir string, entries map[string]string) {
	t.Helper()
	db, err := leveldb.OpenFile(dir, nil)
	require.NoError(t, err)
	for key, value := range entries {
		require.NoError(t, db.Put([]byte(key), []byte(value), nil))
	}
	require.NoError(t, db.Close())
}

// readDatabase returns the entries of a goleveldb; nil if the directory does not exist.
func readDatabase(t *testing.T, dir string) map[string]string {
	t.Helper()
	if _, err := os.Stat(dir); err != nil {
		return nil
	}
	db, err := leveldb.OpenFile(dir, nil)
	require.NoError(t, err)
	entries, all := map[string]string{}, db.NewIterator(nil, nil)
	for all.Next() {
		entries[string(all.Key())] = string(all.Value())
	}
	all.Release()
	require.NoError(t, db.Close())
	return entries
}

func TestWhenTheSeriesOfSnapshotsBeginsAnew(t *testing.T) {
	t.Parallel()
	anew := encodeHeights(unreachableHeight)
	for name, c := range map[string]struct {
		stored, want  []byte
		stateSyncs    bool
		backend, flag string
	}{
		"a broken series":                 {stored: encodeHeights(0, 700, 800), want: anew},
		"a snapshot may have been lost":   {stored: encodeHeights(700), want: anew},
		"the list of SDK 0.47":            {stored: encodeHeights(600, 700), want: encodeHeights(600, 700)},
		"a replay from the genesis":       {backend: "goleveldb"},
		"a state sync":                    {stateSyncs: true, backend: "goleveldb", want: anew},
		"a state sync into PebbleDB":      {stateSyncs: true, backend: "pebbledb"},
		"a flag that selects the backend": {stateSyncs: true, backend: "goleveldb", flag: "--db_backend=pebbledb"},
	} {
		pod := Config{Home: t.TempDir(), StartArgs: []string{c.flag}}
		require.NoError(t, os.Mkdir(filepath.Join(pod.Home, "config"), 0o700))
		write(t, filepath.Join(pod.Home, "config", "app.toml"), "app-db-backend = '"+c.backend+"'\nstate-sync.snapshot-interval = 100")
		dir := filepath.Join(pod.Home, join.AppDB)
		if c.stored != nil {
			writeDatabase(t, dir, map[string]string{snapshotSeriesKey: string(c.stored)})
		}
		require.NoError(t, pod.restartSnapshotSeries(c.stateSyncs), name)
		require.Equal(t, string(c.want), readDatabase(t, dir)[snapshotSeriesKey], name)
		require.Equal(t, c.want != nil, backendsIn(pod.Home).App != "", "%s: the database exists", name)
	}
}
