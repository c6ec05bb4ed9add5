package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

const previousFile = "data/application.db/previous"

// resynced gives a home new data for request "x", and returns its volume.
func resynced(t *testing.T, home string) *resync.Volume {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, previousFile)), 0o700))
	write(t, filepath.Join(home, previousFile), "x")
	v, err := resync.Open(home, discardLogger)
	require.NoError(t, err)
	_, err = v.BeginStateSync(nodeapi.ResyncRequest{ID: "x"}, "")
	require.NoError(t, errors.Join(err, v.MarkSynced()))
	return v
}

func TestANodeThatFailsOnNewDataReturnsToThePreviousData(t *testing.T) {
	t.Parallel()
	c := site(t)
	_, err := run(t, c)
	require.NoError(t, err)
	const signed = `{"height":"7","round":0,"step":3}`
	write(t, signingStateFile(c.Home), signed)
	resynced(t, c.Home)
	request(t, c, nodeapi.ResyncRequest{ID: "x"})
	write(t, c.Home+"/last-words", "Error: failed to initialize database")

	_, err = runAndRead(t, c)
	require.ErrorContains(t, err, "starts again on its previous chain data")
	log, err := runAndRead(t, c)
	require.NoError(t, err)
	require.Equal(t, nodeapi.ResyncFailed, log.Sync.Phase)
	require.Contains(t, log.Sync.Detail, "failed to initialize database")
	require.FileExists(t, filepath.Join(c.Home, previousFile))
	require.JSONEq(t, signed, string(read(t, signingStateFile(c.Home))))
}

func TestOnlyNewBlocksDeleteThePreviousData(t *testing.T) {
	t.Parallel()
	start := time.Unix(0, 0)
	at := func(height int64, catchingUp bool) *chains.Node {
		return &chains.Node{Height: height, CatchingUp: catchingUp, BlockTime: start}
	}
	advancing := func(second int64) int64 { return 1000 + second }
	for name, scene := range map[string]struct {
		own       func(second int64) *chains.Node
		head      func(second int64) int64
		log, want string // where the previous data ends up
		result    nodeapi.ResyncPhase
	}{
		"it follows the chain": {own: func(s int64) *chains.Node { return at(999+s, false) }, head: advancing, result: nodeapi.Replaced},
		"it catches up":        {own: func(s int64) *chains.Node { return at(10+s, true) }, head: advancing, want: "old-data/x"},
		"it starts slowly":     {own: func(int64) *chains.Node { return nil }, head: advancing, want: "old-data/x"},
		"the chain is halted":  {own: func(int64) *chains.Node { return at(1000, false) }, head: func(int64) int64 { return 1000 }, want: "old-data/x", result: nodeapi.Replaced},
		"it gets no block":     {own: func(int64) *chains.Node { return at(10, true) }, head: advancing, want: ".", result: nodeapi.ResyncFailed},
		"it has another app hash": {
			own: func(int64) *chains.Node { return at(1000, false) }, head: advancing, log: `ERR CONSENSUS FAILURE!!! err="wrong Block.Header.AppHash"`, want: ".", result: nodeapi.ResyncFailed,
		},
	} {
		home := t.TempDir()
		v := resynced(t, home)
		m := &monitor{settings: settingsTrial{config: Config{Home: home}}, log: discardLogger, verification: &verification{volume: v, requestID: "x", stallTimeout: 2 * time.Minute}}
		m.output.scan(scene.log)
		for second := int64(0); second < 1800 && m.failure == nil; second++ {
			m.failure = m.verifyData(sample{takenAt: start.Add(time.Duration(second) * time.Second), status: scene.own(second), peerHeight: scene.head(second)}, m.output.symptoms())
		}
		require.Equal(t, scene.result == nodeapi.ResyncFailed, m.rollBackFailedResync(t.Context(), exitStatus{signaled: true}) != nil, name)
		end, _ := v.Result("x")
		require.Equal(t, scene.result, end.Phase, name)
		for _, dir := range []string{".", "old-data/x"} {
			_, err := os.Stat(filepath.Join(home, dir, previousFile))
			require.Equal(t, dir == scene.want, err == nil, "%s: %s", name, dir)
		}
		if scene.result != nodeapi.ResyncFailed {
			require.Equal(t, scene.result == "", m.unreadyReason() != "", name)
		}
	}
}

func TestAHealthyNodeSparesPublicNodes(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"", "http://b"} {
		synctest.Test(t, func(t *testing.T) {
			m := &monitor{settings: settingsTrial{config: Config{Join: Join{ChainID: "live-1"}}}, local: localNode{peerHosts: []string{"http://a", "http://b", "http://c"}}, settingsProven: true}
			m.progress.latest.status = &chains.Node{Height: 1000}
			day, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
			defer cancel()
			var requests int
			var last time.Time
			m.trackPeerHeight(day, func(host string) (peer, error) {
				require.GreaterOrEqual(t, time.Since(last), peerPollInterval, "no burst follows an error")
				requests, last = requests+1, time.Now()
				if host == failing {
					return peer{}, errors.New("HTTP 429")
				}
				return peer{Node: chains.Node{Height: 1000}}, nil
			})
			require.LessOrEqual(t, requests, 3000)
			require.Greater(t, requests, 2000, "the node must still notice that it falls behind")
		})
	}
}

func TestAVerificationReportsWhileAStepMayWait(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	resynced(t, home)
	var log strings.Builder
	v, err := resync.Open(home, slog.New(slog.NewJSONHandler(&log, nil)))
	require.NoError(t, err)
	y, now := &verification{volume: v}, time.Unix(0, 0)
	reportAfter := func(d time.Duration, requested bool) nodeapi.ResyncPhase {
		log.Reset()
		now = now.Add(d)
		y.report(now, func() bool { return requested })
		if s := nodeapi.ParseReports(log.String()).Sync; s != nil {
			return s.Phase
		}
		return ""
	}
	require.Empty(t, reportAfter(0, true), "there is no request")
	y.requestID = "x"
	require.Equal(t, nodeapi.Verifying, reportAfter(0, true))
	require.Empty(t, reportAfter(resync.ReportInterval/2, true), "the last report is recent")
	require.NoError(t, v.AcceptNewData())
	require.Equal(t, nodeapi.Replaced, reportAfter(resync.ReportInterval, true))
	require.Empty(t, reportAfter(resync.ReportInterval, false), "the request is withdrawn")
}
