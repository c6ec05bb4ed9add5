package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

// The chain has a block each second, and the node's previous start took 2 seconds.
func TestATrialWaitsForAStartUntilJailingIsNear(t *testing.T) {
	t.Parallel()
	const head, end = 1000, 7200
	for name, c := range map[string]struct {
		// stoppedAt is 0 if the node still runs after two hours.
		worksUntil, mayMiss, stoppedAt int64
	}{
		"it works":                         {worksUntil: end, mayMiss: 9500},
		"it works, and jailing is unknown": {worksUntil: end},
		"it works until jailing is near":   {worksUntil: end, mayMiss: 500, stoppedAt: 476},
		"it stops working":                 {worksUntil: 100, mayMiss: 9500, stoppedAt: 3728},
		"it idles, and jailing is unknown": {worksUntil: 100, stoppedAt: 128},
		"jailing is near from the start":   {worksUntil: end, mayMiss: 30, stoppedAt: 28},
	} {
		began := time.Unix(0, 0)
		m := &monitor{
			settings: settingsTrial{config: Config{Home: t.TempDir()}, hasChanged: true}, log: slog.New(slog.DiscardHandler),
			progress: progress{startedAt: began, previousStartupTime: 2 * time.Second},
		}
		if c.mayMiss > 0 {
			m.progress.startActivity.jailDeadline = head + c.mayMiss
		}
		var stoppedAt int64
		for second := int64(0); second < end && stoppedAt == 0; second++ {
			m.peerHeight, m.progress.startActivity.lastBusyAt = head+second, time.Unix(min(second, c.worksUntil), 0)
			if m.addSample(sample{takenAt: time.Unix(second, 0)}, symptoms{}) {
				stoppedAt = second
			}
		}
		require.Equal(t, c.stoppedAt, stoppedAt, name)
	}
}

// fakeSlashing is a node at height 9 of a chain that allows 50 missed blocks, of which every key has missed 7.
func fakeSlashing(t *testing.T) string {
	t.Helper()
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	integer := func(number protowire.Number, n uint64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), n)
	}
	answers := map[string][]byte{
		"Params":       field(1, slices.Concat(integer(1, 100), field(2, []byte("500000000000000000")))),
		"SigningInfos": field(1, field(1, []byte("a12uel5l"))), // the shortest address in bech32
		"SigningInfo":  field(1, integer(6, 7)),
	}
	status, err := os.ReadFile("../../chain/comet/testdata/status.json")
	require.NoError(t, err)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			Method string
			Params struct{ Path string }
		}
		_ = json.NewDecoder(r.Body).Decode(&request)
		if request.Method == "status" {
			fmt.Fprint(w, atNine()("status", "", string(status)))
			return
		}
		value := answers[strings.TrimPrefix(request.Params.Path, "/cosmos.slashing.v1beta1.Query/")]
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"response":{"code":0,"height":"8","value":%q}}}`, base64.StdEncoding.EncodeToString(value))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestAStartIsMeasuredFromProcessesAndPeers(t *testing.T) {
	t.Parallel()
	// The busy process is a grandchild, like a daemon below a script. It ends when its input closes.
	script := exec.CommandContext(t.Context(), "sh", "-c", "cat /dev/zero >/dev/null & read -r _; kill $!")
	input, closer, err := os.Pipe()
	require.NoError(t, err)
	script.Stdin, script.Cancel = input, closer.Close
	require.NoError(t, script.Start())
	m := &monitor{settings: settingsTrial{hasChanged: true}, local: localNode{address: signer, chainID: "recorded-1", peerHosts: []string{fakeSlashing(t)}}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.watchStartup(t.Context())
	}()
	t.Cleanup(func() {
		<-done
		_ = script.Wait() // the end of the test's context has stopped it
		require.NoError(t, input.Close())
	})
	require.Eventually(t, func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.progress.startActivity.jailDeadline == 9+50-7 && !m.progress.startActivity.lastBusyAt.IsZero()
	}, 2*time.Minute, 100*time.Millisecond)
}
