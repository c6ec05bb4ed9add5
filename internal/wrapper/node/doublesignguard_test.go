package node

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Two validators of the recorded block 8: one has signed it, the other hasn't.
const (
	signer = "463067292270FB23FEE2869EF0E8A9BC0759F7F4"
	silent = "73703F4C295E48C0B4801B1686CD619AECDE5FE0"
)

// recorded serves what a node has said, at the port that nodes have. Change makes other
// answers of these; an empty one is none.
func recorded(t *testing.T, host string, change func(method, height, text string) string) {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", host+":26657")
	require.NoError(t, err)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			Method string
			Params struct{ Height string }
		}
		_ = json.NewDecoder(r.Body).Decode(&request)
		raw, _ := os.ReadFile("../../chain/comet/testdata/" + request.Method + ".json") // empty if it was not recorded
		text := change(request.Method, request.Params.Height, string(raw))
		if text == "" {
			http.Error(w, "not recorded", http.StatusNotFound)
			return
		}
		_, _ = io.WriteString(w, text)
	}))
	require.NoError(t, s.Listener.Close())
	s.Listener = listener
	s.Start()
	t.Cleanup(s.Close)
}

// atNine is a node at height 9 that has block 8, and not those before. More are words of its
// status, each with what stands there instead.
func atNine(more ...string) func(method, height, text string) string {
	status := strings.NewReplacer(append(more, `"latest_block_height":"5"`, `"latest_block_height":"9"`, `"earliest_block_height":"1"`, `"earliest_block_height":"8"`)...)
	return func(method, height, text string) string {
		switch {
		case method == "status":
			return status.Replace(text)
		case height != "" && height != "8": // the latest block has no final commit
			return ""
		}
		return text
	}
}

func TestAKeyThatSignsElsewhere(t *testing.T) {
	t.Parallel()
	recorded(t, "127.77.9.1", atNine())
	recorded(t, "127.77.9.2", atNine(`"catching_up":false`, `"catching_up":true`))
	recorded(t, "127.77.9.5", atNine(`"latest_block_height":"5"`, `"latest_block_height":"0"`))
	for name, scene := range map[string]struct {
		s    localNode
		code fault.Code
		want string
	}{
		"signed a moment ago": {
			localNode{name: "validator-4", address: signer, chainID: "recorded-1", peerHosts: []string{"127.77.9.9", "127.77.9.1"}}, fault.Refused,
			"refusing to start validator-4: consensus key " + signer + " signed block 8 (current height 9), but this volume has never signed; " +
				"if another process uses the key, stop that process; if the volume was lost, the node starts after 20 blocks without a signature from the key; for a halted chain, see",
		},
		"even one of the first":    {localNode{address: signer, chainID: "recorded-1", inGenesis: true, peerHosts: []string{"127.77.9.1"}}, fault.Refused, "signed block 8"},
		"told by a node of others": {localNode{name: "validator-4", address: signer, chainID: "recorded-1", peerHosts: []string{"http://127.77.9.1:26657"}}, fault.Refused, "signed block 8"},
		"silent":                   {localNode{address: silent, chainID: "recorded-1", peerHosts: []string{"127.77.9.1"}}, fault.OK, ""},
		"another chain":            {localNode{address: silent, chainID: "other-1", peerHosts: []string{"127.77.9.1"}}, fault.Config, `127.77.9.1 is on chain "recorded-1", but the genesis is for "other-1"`},
		"nobody can say":           {localNode{name: "validator-4", address: silent, chainID: "recorded-1", peerHosts: []string{"127.77.9.2"}}, fault.Transient, "no peer can report whether the key of validator-4 signs elsewhere: 127.77.9.2 is still catching up, at height 9"},
		"a chain without blocks":   {localNode{address: signer, chainID: "recorded-1", peerHosts: []string{"127.77.9.5"}}, fault.OK, ""},
		"nobody answers the first": {localNode{address: silent, chainID: "recorded-1", inGenesis: true, peerHosts: []string{"127.77.9.9"}}, fault.OK, ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := scene.s.checkDoubleSign(t.Context(), 100*time.Millisecond, slog.New(slog.DiscardHandler))
			require.Equal(t, scene.code, fault.CodeOf(err))
			if scene.want != "" {
				require.ErrorContains(t, err, scene.want)
			}
		})
	}
}

func TestOnlyTheNewestCommitsCount(t *testing.T) {
	t.Parallel()
	for has, want := range map[[2]int64][2]int64{{1, 50}: {30, 49}, {1, 5}: {1, 4}, {45, 50}: {45, 49}} {
		first, last := searchRange(has[0], has[1])
		require.Equal(t, want, [2]int64{first, last}, "a node with blocks %d to %d", has[0], has[1])
	}
}

func TestAKeyThatTheChainHasPutInThePlaceOfAnother(t *testing.T) {
	t.Parallel()
	recorded(t, "127.77.9.6", atNine(`"latest_block_height":"5"`, `"latest_block_height":"8"`))
	retired := strings.Repeat("A", 40)
	for name, scene := range map[string]struct {
		key, old, host string
		want           bool
	}{
		"rotated":                          {silent, retired, "127.77.9.6", true},
		"the Secret is another's":          {signer, silent, "127.77.9.6", false},
		"the chain doesn't know the key":   {strings.Repeat("B", 40), retired, "127.77.9.6", false},
		"nobody can say whether it is new": {silent, retired, "127.77.9.9", false},
	} {
		s := localNode{address: scene.key, chainID: "recorded-1", peerHosts: []string{scene.host}}
		require.Equal(t, scene.want, s.isRotatedFrom(t.Context(), scene.old), name)
	}
}

// A restarted validator, or a halted chain, must not stay down for its own signatures.
func TestOnlyAVolumeThatHasNeverSignedNeedsAPeersWord(t *testing.T) {
	t.Parallel()
	c := site(t)
	require.NoError(t, os.WriteFile(c.GenesisDir+"/persistent_peers", []byte(strings.Repeat("0", 40)+"@127.77.9.9:26656\n"), 0o600))
	_, err := run(t, c)
	require.ErrorContains(t, err, "no peer can report whether the key of validator-0 signs elsewhere")
	c.SkipDoubleSignGuard = true
	_, err = run(t, c)
	require.NoError(t, err, "a person vouches for it")
	c.SkipDoubleSignGuard = false
	require.NoError(t, os.WriteFile(signingStateFile(c.Home), []byte(`{"height":"7","round":0,"step":3}`), 0o600))
	_, err = run(t, c)
	require.NoError(t, err)
}

func TestReady(t *testing.T) {
	t.Parallel()
	recorded(t, "127.77.9.3", atNine())
	recorded(t, "127.77.9.4", atNine(`"catching_up":false`, `"catching_up":true`))
	for host, want := range map[string]struct {
		code int
		says string
	}{
		"127.77.9.3": {http.StatusOK, "height 9"},
		"127.77.9.4": {http.StatusServiceUnavailable, "catching up, at height 9"},
		"127.77.9.9": {http.StatusServiceUnavailable, "127.77.9.9"}, // nobody is there
	} {
		w := httptest.NewRecorder()
		readinessHandler(&monitor{rpc: rpcEndpointOf(host)}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", http.NoBody))
		require.Equal(t, want.code, w.Code, host)
		require.Contains(t, w.Body.String(), want.says)
	}
}

func TestAVoteAboveTheSigningStateProvesAnotherSigner(t *testing.T) {
	t.Parallel()
	const synced, halted, latest, twin, nobody = "127.77.9.10", "127.77.9.11", "127.77.9.12", "127.77.9.13", "127.77.9.9"
	recorded(t, synced, atNine())
	recorded(t, halted, func(method, height, text string) string {
		if method == "consensus_state" {
			return `{"jsonrpc":"2.0","id":1,"result":{"round_state":{"height/round/step":"10/0/4","height_vote_set":[{"round":0,"prevotes":["nil-Vote",` +
				`"Vote{1:` + signer[:12] + ` 10/00/SIGNED_MSG_TYPE_PREVOTE(Prevote) 8B01023386C3 6A1B2C3D4E5F 000000000000 @ 2026-01-01T00:00:00Z}"]}]}}}`
		}
		return atNine()(method, height, text)
	})
	recorded(t, latest, atNine(`"latest_block_height":"5"`, `"latest_block_height":"8"`))
	recorded(t, twin, atNine("EFFE59D7C7F52B4061F3C11428D37B1D5B0ECB92", silent))
	for name, scene := range map[string]struct {
		s    localNode
		code fault.Code
		want string
	}{
		"an ordinary restart finds only its own votes": {localNode{address: signer, lastSignedHeight: 8, peerHosts: []string{synced}}, fault.OK, ""},
		"an older copy is refused":                     {localNode{address: signer, lastSignedHeight: 7, peerHosts: []string{nobody, synced}}, fault.Refused, "signed block 8 (current height 9), but this volume last signed at height 7"},
		"a vote for the latest block counts":           {localNode{address: signer, lastSignedHeight: 7, peerHosts: []string{latest}}, fault.Refused, "signed block 8 (current height 8)"},
		"a vote for the undecided height counts":       {localNode{address: signer, lastSignedHeight: 9, peerHosts: []string{halted}}, fault.Refused, "signed block 10"},
		"its own vote for that height does not":        {localNode{address: signer, lastSignedHeight: 10, peerHosts: []string{halted}}, fault.OK, ""},
		"a peer that runs with the key is refused":     {localNode{address: silent, lastSignedHeight: 9, peerHosts: []string{twin}}, fault.Refused, "is loaded by the node at " + twin},
		"it starts when no peer answers":               {localNode{address: signer, lastSignedHeight: 7, peerHosts: []string{nobody}}, fault.OK, ""},
		"a returning key needs a peer":                 {localNode{address: silent, lastSignedHeight: 7, wasOnRemoteSigner: true, inGenesis: true, peerHosts: []string{nobody}}, fault.Transient, "no peer can report"},
		"a returning key starts once it is silent":     {localNode{address: silent, lastSignedHeight: 7, wasOnRemoteSigner: true, peerHosts: []string{latest}}, fault.OK, ""},
		"silence outside the set proves nothing":       {localNode{address: strings.Repeat("B", 40), lastSignedHeight: 7, wasOnRemoteSigner: true, peerHosts: []string{latest}}, fault.Refused, "was handed over after height 7"},
	} {
		t.Run(name, func(t *testing.T) {
			scene.s.chainID = "recorded-1"
			err := scene.s.checkDoubleSign(t.Context(), 100*time.Millisecond, slog.New(slog.DiscardHandler))
			require.Equal(t, scene.code, fault.CodeOf(err), "%v", err)
			if scene.want != "" {
				require.ErrorContains(t, err, scene.want)
			}
		})
	}
}

func TestARotatedKeyIsAcceptedWhileItsValidatorIsJailed(t *testing.T) {
	t.Parallel()
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	// A fake x/staking with one record, whose key is in no validator set.
	public := bytes.Repeat([]byte{7}, ed25519.PublicKeySize)
	key := slices.Concat(field(1, []byte("/cosmos.crypto.ed25519.PubKey")), field(2, field(1, public)))
	unbonded := protowire.AppendVarint(protowire.AppendTag(nil, 4, protowire.VarintType), 1)
	records := field(1, slices.Concat(field(1, []byte("cosmosvaloper1jailed")), field(2, key), unbonded))
	recorded(t, "127.77.9.14", func(method, height, text string) string {
		if method == "abci_query" {
			return `{"jsonrpc":"2.0","id":1,"result":{"response":{"code":0,"height":"8","value":"` + base64.StdEncoding.EncodeToString(records) + `"}}}`
		}
		return atNine(`"latest_block_height":"5"`, `"latest_block_height":"8"`)(method, height, text)
	})
	staked, other := keys.Address(public), strings.Repeat("A", 40)
	s := localNode{address: staked, chainID: "recorded-1", peerHosts: []string{"127.77.9.14"}}
	require.True(t, s.isRotatedFrom(t.Context(), other))
	s.address = other
	require.False(t, s.isRotatedFrom(t.Context(), staked), "the old key does not return")
}
