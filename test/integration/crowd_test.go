//go:build integration && bench

package integration

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/keys"
)

// crowd stands in for a chain of very many validators, which no test machine can
// run: the node of validator N answers below /N as a real one of a Cosmos SDK chain
// does, in form and size, with signatures that are right. Blocks come by the clock,
// one a second. There are no transactions.
type crowd struct {
	*httptest.Server
	t       *testing.T
	chainID string
	started time.Time
	members []crowdMember // in the set's order, by address
	byOwner map[string]int
	hash    string // Merkle root of the set
	status  map[string]any
	netInfo []byte

	asked  atomic.Int64 // requests so far
	silent atomic.Int64 // members that don't sign, the last ones of the set

	mu      sync.Mutex
	commits map[int64][]byte
}

type crowdMember struct {
	key      ed25519.PrivateKey
	address  string
	operator string
}

const (
	crowdPower = 100
	crowdPeers = 40
	firstBlock = 1000 // at the start, so that there is a past
)

func (m crowdMember) public() ed25519.PublicKey { return ed25519.PublicKey(m.key[ed25519.SeedSize:]) }

func newCrowd(t *testing.T, n int) *crowd {
	t.Helper()
	c := &crowd{t: t, chainID: "crowd-1", started: time.Now(), byOwner: map[string]int{}, commits: map[int64][]byte{}}
	for i := range n {
		seed := sha256.Sum256(fmt.Appendf(nil, "member %d", i))
		m := crowdMember{key: ed25519.NewKeyFromSeed(seed[:])}
		m.address = keys.Address(m.public())
		var err error
		m.operator, err = bech32.EncodeFromBase256("cosmosvaloper", seed[:20])
		require.NoError(t, err)
		c.members = append(c.members, m)
	}
	slices.SortFunc(c.members, func(a, b crowdMember) int { return cmp.Compare(a.address, b.address) })
	var leaves [][]byte
	for i, m := range c.members {
		c.byOwner[m.operator] = i
		leaves = append(leaves, number(embed(nil, 1, embed(nil, 1, m.public())), 2, crowdPower))
	}
	c.hash = hexUpper(root256(leaves))
	c.status = recordedResult(t, "status")
	net := recordedResult(t, "net_info")
	peers := net["peers"].([]any)
	for len(peers) < crowdPeers {
		peers = append(peers, peers[0])
	}
	net["peers"], net["n_peers"] = peers, strconv.Itoa(len(peers))
	c.netInfo = envelope(t, net)
	c.Server = httptest.NewServer(http.HandlerFunc(c.serve))
	t.Cleanup(c.Close)
	return c
}

// recordedResult is what a real node answered.
func recordedResult(t *testing.T, name string) map[string]any {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(root, "internal", "chain", "comet", "testdata", name+".json"))
	require.NoError(t, err)
	var answer struct{ Result map[string]any }
	require.NoError(t, json.Unmarshal(raw, &answer))
	return answer.Result
}

func envelope(t *testing.T, result any) []byte {
	b, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "result": result})
	require.NoError(t, err)
	return b
}

func (c *crowd) height() int64 { return firstBlock + int64(time.Since(c.started)/time.Second) }

func (c *crowd) timeOf(height int64) time.Time {
	return c.started.Add(time.Duration(height-firstBlock) * time.Second).UTC()
}

func (c *crowd) serve(w http.ResponseWriter, r *http.Request) {
	ordinal, err := strconv.Atoi(strings.Trim(r.URL.Path, "/"))
	if err != nil || ordinal >= len(c.members) {
		http.NotFound(w, r)
		return
	}
	c.asked.Add(1)
	var q struct {
		Method string
		Params struct{ Height, Page, Path, Data string }
	}
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	height, _ := strconv.ParseInt(q.Params.Height, 10, 64)
	switch q.Method {
	case "status":
		_, _ = w.Write(envelope(c.t, c.statusOf(c.members[ordinal])))
	case "net_info":
		_, _ = w.Write(c.netInfo)
	case "validators":
		page, _ := strconv.Atoi(q.Params.Page)
		_, _ = w.Write(envelope(c.t, c.page(height, page)))
	case "commit":
		_, _ = w.Write(c.commit(height))
	case "abci_query":
		_, _ = w.Write(envelope(c.t, map[string]any{"response": c.query(q.Params.Path, q.Params.Data)}))
	default:
		http.Error(w, "the crowd knows no "+q.Method, http.StatusNotImplemented)
	}
}

func (c *crowd) statusOf(m crowdMember) map[string]any {
	height := c.height()
	with := func(part string, changes map[string]any) map[string]any {
		out := maps.Clone(c.status[part].(map[string]any))
		maps.Copy(out, changes)
		return out
	}
	return map[string]any{
		"node_info":      with("node_info", map[string]any{"network": c.chainID}),
		"sync_info":      with("sync_info", map[string]any{"latest_block_height": fmt.Sprint(height), "latest_block_time": c.timeOf(height)}),
		"validator_info": with("validator_info", map[string]any{"address": m.address, "voting_power": fmt.Sprint(crowdPower)}),
	}
}

func (c *crowd) page(height int64, page int) map[string]any {
	const size = 100
	var list []map[string]any
	for _, m := range c.members[min((page-1)*size, len(c.members)):min(page*size, len(c.members))] {
		list = append(list, map[string]any{
			"address": m.address, "voting_power": fmt.Sprint(crowdPower), "proposer_priority": "-123456789",
			"pub_key": map[string]any{"type": "tendermint/PubKeyEd25519", "value": []byte(m.public())},
		})
	}
	return map[string]any{"block_height": fmt.Sprint(height), "count": fmt.Sprint(len(list)), "total": fmt.Sprint(len(c.members)), "validators": list}
}

// commit is signed by everybody who isn't silent, once.
func (c *crowd) commit(height int64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.commits[height]; b != nil {
		return b
	}
	canonical := height < c.height()
	block, parts, at := sha256.Sum256(fmt.Append(nil, "block", height)), sha256.Sum256(fmt.Append(nil, "parts", height)), c.timeOf(height)
	signed := c.vote(height, block[:], parts[:], at)
	signatures := make([]map[string]any, len(c.members))
	for i, m := range c.members {
		if i >= len(c.members)-int(c.silent.Load()) {
			signatures[i] = map[string]any{"block_id_flag": 1, "validator_address": "", "timestamp": time.Time{}, "signature": nil}
			continue
		}
		signatures[i] = map[string]any{"block_id_flag": 2, "validator_address": m.address, "timestamp": at, "signature": ed25519.Sign(m.key, signed)}
	}
	header := map[string]any{"chain_id": c.chainID, "height": fmt.Sprint(height), "time": at, "validators_hash": c.hash, "version": map[string]any{"block": "11"}}
	for _, name := range []string{"next_validators_hash", "consensus_hash", "app_hash", "last_results_hash", "evidence_hash", "data_hash", "last_commit_hash"} {
		header[name] = c.hash
	}
	b := envelope(c.t, map[string]any{"canonical": canonical, "signed_header": map[string]any{"header": header, "commit": map[string]any{
		"height": fmt.Sprint(height), "round": 0, "signatures": signatures,
		"block_id": map[string]any{"hash": hexUpper(block[:]), "parts": map[string]any{"total": 1, "hash": hexUpper(parts[:])}},
	}}})
	if canonical {
		c.commits[height] = b
	}
	return b
}

// query knows the stake records, and that no upgrade is planned.
func (c *crowd) query(path, data string) map[string]any {
	if path == "/cosmos.upgrade.v1beta1.Query/CurrentPlan" {
		return map[string]any{"code": 0, "height": fmt.Sprint(c.height()), "value": ""}
	}
	if !strings.HasPrefix(path, "/cosmos.staking.") {
		return map[string]any{"code": 6, "codespace": "sdk", "log": "unknown query path", "height": "0"}
	}
	request, err := hex.DecodeString(data)
	const operator = 2 // the bytes before the address: field 1 and its length
	if i, ok := c.byOwner[string(request[min(operator, len(request)):])]; err == nil && ok && path == "/cosmos.staking.v1beta1.Query/Validator" {
		return map[string]any{"code": 0, "height": fmt.Sprint(c.height()), "value": base64.StdEncoding.EncodeToString(embed(nil, 1, c.members[i].record()))}
	}
	return map[string]any{"code": 22, "codespace": "sdk", "log": "not found", "height": "0"}
}

// record is a Validator of x/staking.
func (m crowdMember) record() []byte {
	const tokens, share = "100000000", "100000000000000000"
	key := embed(embed(nil, 1, []byte("/cosmos.crypto.ed25519.PubKey")), 2, embed(nil, 1, m.public()))
	rates := embed(embed(embed(nil, 1, []byte(share)), 2, []byte(share)), 3, []byte(share))
	b := number(embed(embed(nil, 1, []byte(m.operator)), 2, key), 4, 3)
	b = embed(embed(b, 5, []byte(tokens)), 6, []byte(tokens+"000000000000000000"))
	b = embed(b, 7, embed(nil, 1, []byte("a validator of the crowd")))
	return embed(embed(b, 10, embed(nil, 1, rates)), 11, []byte("1"))
}

// vote is what a validator signs for a block (CanonicalVote of CometBFT's data
// structures): written here anew, as the node's side of what the product checks.
func (c *crowd) vote(height int64, block, parts []byte, at time.Time) []byte {
	b := number(nil, 1, 2)
	b = binary.LittleEndian.AppendUint64(protowire.AppendTag(b, 2, protowire.Fixed64Type), uint64(height))
	b = embed(b, 4, embed(embed(nil, 1, block), 2, embed(number(nil, 1, 1), 2, parts)))
	stamp := number(nil, 1, uint64(at.Unix()))
	if n := at.Nanosecond(); n > 0 {
		stamp = number(stamp, 2, uint64(n))
	}
	return protowire.AppendBytes(nil, embed(embed(b, 5, stamp), 6, []byte(c.chainID)))
}

func number(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func embed(b []byte, field protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func hexUpper(b []byte) string { return strings.ToUpper(hex.EncodeToString(b)) }

// root256 is the Merkle root of RFC 6962 over at least one leaf.
func root256(leaves [][]byte) []byte {
	if len(leaves) == 1 {
		sum := sha256.Sum256(append([]byte{0}, leaves[0]...))
		return sum[:]
	}
	left := 1
	for left*2 < len(leaves) {
		left *= 2
	}
	sum := sha256.Sum256(slices.Concat([]byte{1}, root256(leaves[:left]), root256(leaves[left:])))
	return sum[:]
}
