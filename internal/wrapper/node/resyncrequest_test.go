package node

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

func runAndRead(t *testing.T, c Config) (nodeapi.Reports, error) {
	t.Helper()
	var log strings.Builder
	_, err := Run(t.Context(), c, slog.New(slog.NewJSONHandler(&log, nil)))
	return nodeapi.ParseReports(log.String()), err
}

func request(t *testing.T, c Config, r nodeapi.ResyncRequest) {
	t.Helper()
	write(t, c.SettingsDir+"/"+nodeapi.ResyncEntry(c.Name), r.Encode())
}

func TestAfterARefusedRequestTheNodeStartsOnItsData(t *testing.T) {
	t.Parallel()
	c := site(t)
	_, err := run(t, c)
	require.NoError(t, err)
	const signed = `{"height":"7","round":0,"step":3}`
	write(t, signingStateFile(c.Home), signed)
	require.NoError(t, os.Mkdir(c.Home+"/data/application.db", 0o700))

	request(t, c, nodeapi.ResyncRequest{ID: "x", MinSigningHeight: 50})
	for range 2 {
		log, err := runAndRead(t, c)
		require.NoError(t, err)
		require.Equal(t, "x", log.Prepared.ResyncID)
		require.Equal(t, nodeapi.ResyncFailed, log.Sync.Phase)
		require.Contains(t, log.Sync.Detail, "no synced peer reports its state sync snapshots")
		require.False(t, log.Sync.DataLost)
	}
	require.DirExists(t, c.Home+"/data/application.db")
	require.JSONEq(t, signed, string(read(t, signingStateFile(c.Home))))
}

func TestALostSigningStateNeedsAMinimumHeightAndASilentKey(t *testing.T) {
	t.Parallel()
	c := site(t)
	_, err := run(t, c)
	require.NoError(t, err)
	write(t, signingStateFile(c.Home), `{"hei`)

	request(t, c, nodeapi.ResyncRequest{ID: "without"})
	log, err := runAndRead(t, c)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.Contains(t, log.Sync.Detail, "the request has no minimum signing height")

	request(t, c, nodeapi.ResyncRequest{ID: "with", MinSigningHeight: 50})
	_, err = run(t, c)
	require.ErrorContains(t, err, "no peer can report whether the key of validator-0 signs elsewhere")
	require.Equal(t, `{"hei`, string(read(t, signingStateFile(c.Home))))

	c.SkipDoubleSignGuard = true
	_, err = run(t, c)
	require.NoError(t, err)
	require.JSONEq(t, `{"height":"50","round":0,"step":3}`, string(read(t, signingStateFile(c.Home))))
}

func TestAPlannedHalt(t *testing.T) {
	t.Parallel()
	c := site(t)
	c.HaltHeight = 120
	write(t, c.SettingsDir+"/app.toml", "halt-height = 0\n")
	write(t, c.Home+"/last-words", "Error: halt per configuration height 120 time 0")
	log, err := runAndRead(t, c)
	require.NoError(t, err)
	require.EqualValues(t, 120, log.Prepared.HaltHeight)
	require.EqualValues(t, 120, settings(t, c.Home, "saw-app.toml")["halt-height"])
	require.Equal(t, "120", string(read(t, haltFile(c.Home))))

	m := &monitor{settings: settingsTrial{config: c}}
	m.output.scan(`ERR CONSENSUS FAILURE!!! err="halt per configuration height 120 time 0"`)
	require.Empty(t, m.unreadyReason(), "Services must still reach the node")
}

func TestNodesOfferSnapshotsUnlessTheyCannot(t *testing.T) {
	t.Parallel()
	defaults := map[string]any{"pruning": "default", "state-sync": map[string]any{"snapshot-interval": 0}}
	require.NotNil(t, Config{}.snapshotDefaults(defaults, nil))
	require.Nil(t, Config{}.snapshotDefaults(defaults, map[string]any{"pruning": "everything"}))
	require.Nil(t, Config{StartArgs: []string{"start", "--pruning", "everything"}}.snapshotDefaults(defaults, nil))
	require.Nil(t, Config{Join: Join{ChainID: "live-1"}}.snapshotDefaults(defaults, nil))
}

func TestWhichDataAndSnapshotsAreUsable(t *testing.T) {
	t.Parallel()
	upgraded := siblingReport{chainHeight: 310, lastUpgradeHeight: 150}
	require.NotNil(t, upgraded.checkCatchUp(148))
	require.Nil(t, upgraded.checkCatchUp(149), "it has halted for the upgrade")
	require.NotNil(t, siblingReport{earliestHeight: 101}.checkCatchUp(99))
	require.Nil(t, siblingReport{earliestHeight: 101}.checkCatchUp(100))

	node := func(earliest, height int64, offers ...int64) sibling {
		return sibling{peer{Node: chains.Node{Earliest: earliest, Height: height}}, &snapshotOffer{Heights: offers}}
	}
	for name, scene := range map[string]struct {
		siblings []sibling
		height   int64
		servers  int
	}{
		"the newest":                     {[]sibling{node(1, 310, 200, 300), node(201, 310), node(301, 310, 300)}, 300, 2},
		"at most three servers":          {[]sibling{node(1, 310, 300), node(1, 310), node(1, 310), node(1, 310)}, 300, 3},
		"not one before the upgrade":     {[]sibling{node(1, 310, 100)}, 0, 0},
		"not one without later blocks":   {[]sibling{node(1, 310, 200, 308)}, 200, 1},
		"not that of a node that stalls": {[]sibling{node(1, 310), node(1, 250, 200)}, 0, 0},
	} {
		upgraded.siblings = scene.siblings
		newest := upgraded.newestUsableSnapshot()
		require.Equal(t, scene.height, newest.height, name)
		require.Len(t, newest.servers, scene.servers, name)
	}
}

func TestAStateSyncThatGetsNowhereIsReported(t *testing.T) {
	t.Parallel()
	const searching = "INF Discovering snapshots discoverTime=15000 module=statesync\n"
	for log, want := range map[string]string{
		searching: "no peer has offered a state sync snapshot within 2m0s",
		searching + "INF Discovered new snapshot\nINF Snapshot rejected\n" + searching: "snapshot that this node can verify and restore",
		searching + `ERR State sync failed err="state sync aborted"`:                   `State sync failed err="state sync aborted"`,
		searching + "INF Discovered new snapshot\nINF Snapshot accepted, restoring":    "",
	} {
		v, err := resync.Open(t.TempDir(), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		var out logScanner
		for line := range strings.Lines(log) {
			out.scan(line)
		}
		y := stateSync{volume: v, searchTimeout: 2 * time.Minute}
		for minute := range int64(4) {
			err = y.checkProgress(sample{takenAt: time.Unix(60*minute, 0)}, out.symptoms(), "validator-0")
		}
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}
