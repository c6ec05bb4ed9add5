package pocket

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// The key of the recording; it exists nowhere else.
const recordedKey = "90ccfd6ba76d876e02ba09440af67582e0f4a37cbda2ce4c30b251132b670eda2777a49cdfde21867a538ddcfca05002f0115b1955a75b80e965ed63fc95f809"

// exchange is one of testdata/exchanges.jsonl, recorded from a node of a real
// Pocket V1 network of four validators.
type exchange struct {
	Method, Path, Request, Response string
	Status                          int
	ContentType                     *string `json:"content_type"`
}

func recorded(t *testing.T) []exchange {
	t.Helper()
	f, err := os.Open("testdata/exchanges.jsonl")
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	var all []exchange
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e exchange
		require.NoError(t, json.Unmarshal(lines.Bytes(), &e))
		all = append(all, e)
	}
	require.NoError(t, lines.Err())
	require.Len(t, all, 23)
	return all
}

func recordedValidator(t *testing.T) keys.Validator {
	t.Helper()
	v, err := keys.Load(map[string][]byte{"005": []byte(recordedKey)}, "Secret validators-private-keys", 4, keys.Entries{Consensus: "005", Operator: "005"})
	require.NoError(t, err)
	return v
}

// raw is the transaction of a broadcast, with its nonce.
func raw(t *testing.T, e exchange) (tx []byte, nonce uint64) {
	t.Helper()
	var request map[string]string
	require.NoError(t, json.Unmarshal([]byte(e.Request), &request))
	tx, err := hex.DecodeString(request["raw_hex_bytes"])
	require.NoError(t, err)
	_, _, n := protowire.ConsumeField(tx)
	require.Positive(t, n)
	_, _, tag := protowire.ConsumeTag(tx[n:])
	text, size := protowire.ConsumeBytes(tx[n+tag:])
	require.Positive(t, size)
	require.NoError(t, json.Unmarshal(text, &nonce))
	return tx, nonce
}

func TestTheSameTransactionBytesAsPocketsOwnClient(t *testing.T) {
	t.Parallel()
	all := recorded(t)
	s, err := newSigner(recordedValidator(t))
	require.NoError(t, err)
	require.Equal(t, "00504987d4b181c1e97b1da9af42f3db733b1ff4", hex.EncodeToString(s.address))
	for line, message := range map[int][]byte{
		0: s.stakeMessage([]string{"0001"}, "150000000001", "127.0.0.1:42075"), 12: s.stakeMessage([]string{"0001"}, "150000000001", "127.0.0.1:42075"),
	} {
		tx, nonce := raw(t, all[line])
		require.Equal(t, hex.EncodeToString(tx), hex.EncodeToString(s.sign(typeStake, message, nonce)), "line %d", line+1)
	}
	tx, nonce := raw(t, all[13])
	require.Equal(t, hex.EncodeToString(tx), hex.EncodeToString(s.sign(typeUnstake, s.unstakeMessage(), nonce)))
	stake, _ := raw(t, all[0])
	require.Equal(t, "32bf8348d1894c57cb8a094acb2f0761e44c7266dfa8f69dfcc076b011dd8b6a", txHash(stake), "as block 2 has it")
}

// Every recorded answer is understood; the server answers each path and request
// with what the real node said last, or with the one that a case asks for.
func TestEveryRecordedAnswerIsUnderstood(t *testing.T) {
	t.Parallel()
	all := recorded(t)
	say := func(t *testing.T, pick func(e exchange) bool) (*Adapter, chain.Endpoint) {
		t.Helper()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var request any
			_ = json.NewDecoder(r.Body).Decode(&request)
			asked, _ := json.Marshal(request)
			for i := range all {
				e := all[len(all)-1-i]
				var recorded any
				_ = json.Unmarshal([]byte(e.Request), &recorded)
				same, _ := json.Marshal(recorded)
				if e.Method == r.Method && e.Path == r.URL.Path && (bytes.Equal(same, asked) || e.Path == "/v1/client/broadcast_tx_sync") && (pick == nil || pick(e)) {
					if e.ContentType != nil {
						w.Header().Set("Content-Type", *e.ContentType)
					}
					w.WriteHeader(e.Status)
					_, _ = w.Write([]byte(e.Response))
					return
				}
			}
			t.Errorf("nothing recorded for %s %s %s", r.Method, r.URL.Path, asked)
		}))
		t.Cleanup(server.Close)
		a, err := New(map[string]string{"unstakedLeave": "true", "restake": "true"}, "localnet", []chain.Endpoint{chain.Endpoint(server.URL)})
		require.NoError(t, err)
		return a, chain.Endpoint(server.URL)
	}
	v := recordedValidator(t)
	ctx := t.Context()

	t.Run("a node, its set, its commits", func(t *testing.T) {
		t.Parallel()
		a, e := say(t, nil)
		n, err := a.Node(ctx, e)
		require.NoError(t, err)
		require.Equal(t, "localnet", n.ChainID)
		require.EqualValues(t, 2, n.Height)
		require.Equal(t, "v0.0.1-pre-alpha.1", n.Version)
		require.Equal(t, time.Date(2026, 12, 1, 14, 8, 2, 289802330, time.UTC), n.BlockTime.UTC())
		rows, err := a.queryValidators(ctx, e, 0)
		require.NoError(t, err)
		require.Len(t, rows, 5)
		b, err := a.queryBlock(ctx, e, 2)
		require.NoError(t, err)
		require.Len(t, b.Header.Cert.Threshold.Signatures, 3, "of four that sign")
		require.Equal(t, "32bf8348d1894c57cb8a094acb2f0761e44c7266dfa8f69dfcc076b011dd8b6a", b.Transactions[0].Tx.Hash)
		require.Zero(t, b.Transactions[0].ResultCode)
		balance, err := a.queryBalance(ctx, e, "00504987d4b181c1e97b1da9af42f3db733b1ff4")
		require.NoError(t, err)
		require.EqualValues(t, 99849999999999, balance)
		blocks, err := a.queryParam(ctx, e, "validator_unstaking_blocks")
		require.NoError(t, err)
		require.EqualValues(t, 3, blocks)
	})
	t.Run("a validator that is staked, and one that isn't", func(t *testing.T) {
		t.Parallel()
		a, _ := say(t, nil)
		id, err := a.Identity(v)
		require.NoError(t, err)
		r, err := a.Record(ctx, id)
		require.NoError(t, err)
		require.Equal(t, chain.StakingRecord{Status: chain.Bonded, Tokens: "150000000001", Power: 1, Height: 2, Address: id.Address}, r)
		a, _ = say(t, func(e exchange) bool {
			return e.Path != "/v1/query/validator" || e.Status == http.StatusInternalServerError
		})
		r, err = a.Record(ctx, id)
		require.NoError(t, err)
		require.Equal(t, chain.Unstaked, r.Status)
	})
	for text, want := range map[string]struct {
		code  fault.Code
		is    error
		quote string
	}{
		"cannot decode tx bytes":  {fault.Chain, nil, "HTTP status 400: cannot decode tx bytes"},
		"CODE: 26":                {fault.Chain, nil, "unmarshalling"},
		"CODE: 10":                {fault.Chain, nil, "signature combination is not valid"},
		"CODE: 95":                {fault.Chain, errAlreadyCommitted, ""},
		"CODE: 135":               {fault.Chain, nil, "not committed"},
		"no rows in result set":   {fault.Chain, errNoRecord, ""},
		"something else entirely": {fault.Transient, nil, "something else"},
	} {
		t.Run("the refusal "+text, func(t *testing.T) {
			t.Parallel()
			status, body := http.StatusInternalServerError, text
			for _, e := range all {
				if e.Status != http.StatusOK && strings.HasPrefix(e.Response, text) {
					status, body = e.Status, e.Response
				}
			}
			err := classifyError("ask http://a", status, body)
			require.True(t, fault.HasCode(err, want.code), "%v", err)
			require.ErrorContains(t, err, want.quote)
			if want.is != nil {
				require.ErrorIs(t, err, want.is)
			}
		})
	}
}
