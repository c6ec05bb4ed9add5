package node

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/test/nodecases"
)

const (
	// markFile shows where the chain data of a home has come from.
	markFile = "data/application.db/mark"
	// fatalText in markFile or config.toml makes the fake chain binary fail.
	fatalText = "fail-at-start"
)

// unrelatedKey is the address of a key that no case uses.
var unrelatedKey = strings.Repeat("C", 40)

func mockResult(result string) string { return `{"jsonrpc":"2.0","id":1,"result":` + result + `}` }

func mockStatus(address string, height int64) string {
	return mockResult(fmt.Sprintf(`{"node_info":{"id":%q,"network":"test-1"},"validator_info":{"address":%q,"voting_power":"1"},"sync_info":`+
		`{"latest_app_hash":"","latest_block_height":"%d","earliest_block_height":"1","latest_block_time":"2026-01-01T00:00:00Z","catching_up":false}}`,
		strings.Repeat("0", 40), address, height))
}

// mockChain answers as a peer whose set has one member, which has voted up to a height. The client
// verifies no signature of the member's key type.
func mockChain(method, height, member string, voted int64) string {
	hash, vote := strings.Repeat("A", 64), `{"block_id_flag":1}`
	if h, _ := strconv.ParseInt(height, 10, 64); h <= voted {
		vote = fmt.Sprintf(`{"block_id_flag":2,"validator_address":%q}`, member)
	}
	switch method {
	case "validators":
		return mockResult(fmt.Sprintf(`{"block_height":%q,"count":"1","total":"1","validators":[{"address":%q,"pub_key":{"type":"mock","value":"AA=="},"voting_power":"1"}]}`,
			height, member))
	case "commit":
		return mockResult(fmt.Sprintf(`{"canonical":true,"signed_header":{"header":{"chain_id":"test-1","height":%[1]q,"time":"2026-01-01T00:00:00Z","validators_hash":%[2]q},`+
			`"commit":{"height":%[1]q,"round":0,"block_id":{"hash":%[2]q,"parts":{"total":1,"hash":%[2]q}},"signatures":[%[3]s]}}}`, height, hash, vote))
	}
	return ""
}

// serveMockOffer answers as the rollcall-node of a sibling that has a snapshot.
func serveMockOffer(t *testing.T, host string, height int64) {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", net.JoinHostPort(host, strconv.Itoa(ReadyPort)))
	require.NoError(t, err)
	mux := http.NewServeMux()
	mux.Handle(codePath, serveCodeFiles(t.TempDir()))
	mux.HandleFunc(snapshotOfferPath, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(snapshotOffer{Interval: 10, Heights: []int64{height}})
	})
	s := &httptest.Server{Listener: listener, Config: &http.Server{Handler: mux}}
	s.Start()
	t.Cleanup(s.Close)
}

// writeFakeData gives a home a state database with the fields that rollcall-node reads, and a mark.
func writeFakeData(t *testing.T, home, mark string) {
	t.Helper()
	db, err := leveldb.OpenFile(filepath.Join(home, "data", "state.db"), nil)
	require.NoError(t, err)
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	state := protowire.AppendVarint(protowire.AppendTag(field(2, []byte("test-1")), 3, protowire.VarintType), nodecases.Signed)
	require.NoError(t, db.Put([]byte("stateKey"), append(state, field(4, field(1, bytes.Repeat([]byte{0xAA}, 32)))...), nil))
	require.NoError(t, db.Close())
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(home, markFile)), 0o700))
	write(t, filepath.Join(home, markFile), mark)
}

// serveArchive returns the URL of a source's archive; empty for a state sync.
func serveArchive(t *testing.T, source nodecases.Source) string {
	t.Helper()
	if source == nodecases.StateSync {
		return ""
	}
	home, mark := t.TempDir(), "new"
	if source == nodecases.BrokenArchive {
		mark = fatalText
	}
	writeFakeData(t, home, mark)
	for _, database := range []string{"application.db", "blockstore.db"} {
		require.NoError(t, os.MkdirAll(filepath.Join(home, "data", database), 0o700))
		write(t, filepath.Join(home, "data", database, "LOCK"), "")
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.AddFS(os.DirFS(home)))
	require.NoError(t, w.Close())
	if source == nodecases.DamagedArchive {
		archive.Truncate(archive.Len()/2 + 1)
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive.Bytes()) }))
	t.Cleanup(s.Close)
	return s.URL + "/snapshot.tar"
}
