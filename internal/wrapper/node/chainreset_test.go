package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// fakeHistory is the time of block 0 of a chain with a block every second.
type fakeHistory time.Time

var (
	beforeReset = fakeHistory(time.Date(2026, 1, 1, 0, 0, 0, 7, time.UTC))
	afterReset  = fakeHistory(time.Date(2026, 1, 2, 0, 0, 0, 9, time.UTC))
)

func (h fakeHistory) timeOf(height int64) time.Time {
	return time.Time(h).Add(time.Duration(height) * time.Second)
}

// fakeBlocks are the blocks that a node or a volume has.
type fakeBlocks struct {
	history          fakeHistory
	earliest, height int64
}

// answer responds as a node that has these blocks.
func (b fakeBlocks) answer(method, height, _ string) string {
	at, text := b.height, mockStatus(unrelatedKey, b.height)
	if method != "status" {
		_, _ = fmt.Sscan(height, &at)
		text = mockChain(method, height, unrelatedKey, b.height)
	}
	if at < b.earliest || at > b.height {
		return ""
	}
	if b.history == beforeReset { // the survey then waits for the other siblings, however slow the host is
		text = strings.Replace(text, `"catching_up":false`, `"catching_up":true`, 1)
	}
	return strings.NewReplacer("2026-01-01T00:00:00Z", b.history.timeOf(at).Format(time.RFC3339Nano),
		`"earliest_block_height":"1"`, fmt.Sprintf(`"earliest_block_height":"%d"`, b.earliest)).Replace(text)
}

// store writes the fields of CometBFT's state that rollcall-node reads.
func (b fakeBlocks) store(t *testing.T, home string) {
	t.Helper()
	number := func(to []byte, field protowire.Number, value int64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(to, field, protowire.VarintType), uint64(value))
	}
	at := b.history.timeOf(b.height)
	state := protowire.AppendTag(number(nil, 3, b.height), 5, protowire.BytesType)
	state = protowire.AppendBytes(state, number(number(nil, 1, at.Unix()), 2, int64(at.Nanosecond())))
	db, err := leveldb.OpenFile(filepath.Join(home, "data", "state.db"), nil)
	require.NoError(t, err)
	require.NoError(t, db.Put([]byte("stateKey"), state, nil))
	require.NoError(t, db.Close())
}

var historyHosts atomic.Int32

// addSibling adds a peer to a site, and returns its host.
func addSibling(t *testing.T, c Config) string {
	t.Helper()
	host := fmt.Sprint("127.77.31.", historyHosts.Add(1)%250+1)
	write(t, c.GenesisDir+"/persistent_peers", string(read(t, c.GenesisDir, "persistent_peers"))+","+strings.Repeat("0", 40)+"@"+host+":26656")
	return host
}

func TestAVolumeOfAPreviousHistoryIsRefused(t *testing.T) {
	t.Parallel()
	newChain, leftover := fakeBlocks{afterReset, 1, 30}, fakeBlocks{beforeReset, 1, 748}
	for name, scene := range map[string]struct {
		volume   fakeBlocks
		siblings []fakeBlocks
		refused  bool
	}{
		"above the new chain":             {leftover, []fakeBlocks{newChain}, true},
		"below the new chain":             {fakeBlocks{beforeReset, 1, 12}, []fakeBlocks{newChain}, true},
		"at the new chain's height":       {fakeBlocks{beforeReset, 1, 30}, []fakeBlocks{newChain}, true},
		"above a state-synced sibling":    {leftover, []fakeBlocks{{afterReset, 25, 30}}, true},
		"beside another leftover volume":  {leftover, []fakeBlocks{leftover, newChain, newChain}, true},
		"a good volume without siblings":  {newChain, nil, false},
		"siblings without a block":        {newChain, []fakeBlocks{{afterReset, 0, 0}}, false},
		"siblings that are behind":        {newChain, []fakeBlocks{{afterReset, 1, 29}, {afterReset, 1, 1}}, false},
		"siblings that are level":         {newChain, []fakeBlocks{newChain}, false},
		"siblings that are ahead":         {newChain, []fakeBlocks{{afterReset, 1, 31}, {afterReset, 1, 900}}, false},
		"siblings that have pruned":       {newChain, []fakeBlocks{{afterReset, 800, 900}}, false},
		"only leftover siblings":          {newChain, []fakeBlocks{leftover, {beforeReset, 1, 12}}, false},
		"one sibling has restarted alone": {leftover, []fakeBlocks{newChain, leftover}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := site(t)
			c.SkipDoubleSignGuard = true
			addSibling(t, c) // it is down
			for _, s := range scene.siblings {
				recorded(t, addSibling(t, c), s.answer)
			}
			scene.volume.store(t, c.Home)
			_, err := run(t, c)
			if !scene.refused {
				require.FileExists(t, c.Home+"/saw-config.toml", "the chain binary has not started: %v", err)
				return
			}
			require.ErrorContains(t, err, "the volume of validator-0 belongs to a previous history of chain test-1")
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.NoFileExists(t, c.Home+"/saw-config.toml", "the chain binary has started")
		})
	}
}

func TestOnePublicNodeDoesNotRefuseAVolume(t *testing.T) {
	t.Parallel()
	c, s := site(t), localNode{chainID: "test-1"}
	fakeBlocks{beforeReset, 1, 748}.store(t, c.Home)
	for _, want := range []fault.Code{fault.OK, fault.Refused} {
		host := addSibling(t, c)
		recorded(t, host, fakeBlocks{afterReset, 1, 30}.answer)
		s.peerHosts = append(s.peerHosts, string(rpcEndpointOf(host)))
		require.Equal(t, want, fault.CodeOf(c.checkChainNotReset(t.Context(), s)), "%d public nodes", len(s.peerHosts))
	}
}

func TestALeftoverVolumeWaitsForTheGenesisNodesOfAColdStart(t *testing.T) {
	t.Parallel()
	c := site(t)
	c.SkipDoubleSignGuard, c.PeerTimeout, c.DNSSettleTime = true, time.Minute, time.Minute
	write(t, c.GenesisDir+"/persistent_peers", "") // the node is not in the genesis
	var requests atomic.Int32
	recorded(t, addSibling(t, c), func(method, height, _ string) string {
		if requests.Add(1) < 4 {
			return fakeBlocks{afterReset, 0, 0}.answer(method, height, "")
		}
		return fakeBlocks{afterReset, 1, 2}.answer(method, height, "")
	})
	fakeBlocks{beforeReset, 1, 748}.store(t, c.Home)
	_, err := run(t, c)
	require.ErrorContains(t, err, "belongs to a previous history")
}

func TestAnOldVolumeOutsideTheGenesisStartsWhenNoSiblingDoes(t *testing.T) {
	t.Parallel()
	c := site(t)
	c.SkipDoubleSignGuard = true
	write(t, c.GenesisDir+"/persistent_peers", "")
	addSibling(t, c)
	fakeBlocks{beforeReset, 1, 748}.store(t, c.Home)
	_, err := run(t, c)
	require.NoError(t, err)
	require.FileExists(t, c.Home+"/saw-config.toml")
}

func TestAStateSyncDoesNotReplaceAVolumeOfAPreviousHistory(t *testing.T) {
	t.Parallel()
	const offered = 5000
	for history, refused := range map[fakeHistory]bool{beforeReset: true, afterReset: false} {
		c := site(t)
		c.SkipDoubleSignGuard = true
		write(t, filepath.Join(c.SettingsDir, nodeapi.SyncModeEntry), nodeapi.SyncFastest)
		for range 2 { // with fewer siblings, the node keeps its history
			host := addSibling(t, c)
			recorded(t, host, fakeBlocks{afterReset, 1, offered + 10}.answer)
			serveMockOffer(t, host, offered)
		}
		fakeBlocks{history, 1, 12}.store(t, c.Home)

		var log bytes.Buffer
		_, err := Run(t.Context(), c, slog.New(slog.NewJSONHandler(&log, nil)))
		require.Equal(t, !refused, strings.Contains(log.String(), "joining by state sync"), log.String())
		if refused {
			require.ErrorContains(t, err, "belongs to a previous history")
		} else {
			require.NoError(t, err)
		}
		head, err := resync.ReadHead(c.Home)
		require.NoError(t, err)
		require.EqualValues(t, 12, head.Height, "the fake chain binary fails, so the node has returned to its data")
	}
}
