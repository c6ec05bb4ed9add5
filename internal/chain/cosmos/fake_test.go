package cosmos

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// fakeNode is a stand-in for a node, for what a real one can't be made to do at
// will: lose an answer, drop a transaction, refuse with a chosen code. It makes
// a block with each status that it is asked for, and puts a transaction that it
// accepted into the next one, unless a script says otherwise. It runs nothing
// and checks nothing: the real chain's tests do that.
type fakeNode struct {
	chain.Endpoint
	t *testing.T

	mu       sync.Mutex
	chainID  string
	height   int64
	first    int64 // height of the first block, if it isn't 1
	still    bool  // no more blocks
	onDemand bool  // blocks only for transactions
	sequence uint64
	backlog  int // transactions of others in the mempool
	// broadcasts is what happens to each broadcast, in order; then accept.
	broadcasts []reply
	// outcomes is what each transaction results in, in order; then success.
	outcomes       []outcome
	received       []string // hashes of the broadcasts
	pending        []string
	included       map[string]comet.TxResult
	simulated      []outcome // results of rehearsals, in order; then success
	record         *validator
	selfDelegation int64
	unbonding      int // entries
	pruned         int // so many questions come too late for their height

	others []validator // more records of x/staking
	// set is the consensus set; nil: who is bonded.
	set []chain.SetMember
	// answers to queries by their path, instead of the fake's own.
	answers  map[string]message
	refusals map[string]outcome // of queries, by their path
	// earlier are the answers about a state before the latest one, by their path.
	earlier  map[string]message
	requests map[string][]byte // the last query of each path
	balances map[string]int64  // by account, in what the staking denomination is
	denom    string            // that is staked
	strange  bool              // nobody has heard of the operator's account
	key      string            // type of the key that the account has signed with
	old      bool              // an SDK before 0.47, which doesn't know AccountInfo
	noIndex  bool              // transactions can't be looked up
	noResult bool              // results of blocks aren't kept
	// stateHeight is the height at which the application's state has stopped; 0 if it follows the blocks.
	stateHeight int64
	raw         map[string][]byte
	blocks      map[int64][]string // hashes of their transactions
	history     []comet.FoundTx    // what a search for the account's transactions finds
}

// reply is what a node does with a broadcast.
type reply struct {
	code      uint32
	log       string
	keep      bool // take the transaction, whatever is answered
	hangUp    bool // close the connection without an answer
	takeOther bool // another transaction of the account gets the sequence number
}

type outcome struct {
	codespace string
	code      uint32
	log       string
	drop      bool // never include it
}

func newFake(t *testing.T) *fakeNode {
	t.Helper()
	f := &fakeNode{t: t, chainID: "fake-1", height: 10, sequence: 7, included: map[string]comet.TxResult{}, selfDelegation: 50000000, denom: "stake",
		requests: map[string][]byte{}, answers: map[string]message{}, balances: map[string]int64{}, raw: map[string][]byte{}, blocks: map[int64][]string{}}
	op := mustOperator(t, nil, words12)
	f.record = &validator{operator: op.valoper, pubKey: op.consensusKey, status: bondUnbonded, tokens: big.NewInt(50000000), minSelfDelegation: big.NewInt(1)}
	f.others = []validator{somebody(t, 1, 100), somebody(t, 2, 100)}
	server := httptest.NewServer(http.HandlerFunc(f.serve))
	t.Cleanup(server.Close)
	f.Endpoint = chain.Endpoint(server.URL)
	return f
}

// somebody is the record of another validator that is bonded.
func somebody(t *testing.T, seed byte, power int64) validator {
	t.Helper()
	key := bytes.Repeat([]byte{seed}, 32)
	address, err := bech32.EncodeFromBase256("cosmosvaloper", key[:20])
	require.NoError(t, err)
	return validator{operator: address, pubKey: key, status: bondBonded, tokens: big.NewInt(power * 1000000), minSelfDelegation: big.NewInt(1), moniker: fmt.Sprint("somebody ", seed)}
}

// adapter is one that asks the fakes in their order, quickly.
func adapterFor(t *testing.T, fakes ...*fakeNode) *Adapter {
	t.Helper()
	return adapterWith(t, map[string]string{"gasPrice": "0stake"}, fakes...)
}

func adapterWith(t *testing.T, options map[string]string, fakes ...*fakeNode) *Adapter {
	t.Helper()
	var endpoints []chain.Endpoint
	for _, f := range fakes {
		endpoints = append(endpoints, f.Endpoint)
	}
	a, err := New(options, "fake-1", endpoints)
	require.NoError(t, err)
	a.askOnly(t, endpoints...)
	a.maxJailWait = 200 * time.Millisecond
	return a
}

// askOnly gives the adapter these endpoints, and makes it poll often.
func (a *Adapter) askOnly(t *testing.T, endpoints ...chain.Endpoint) {
	t.Helper()
	nodes, err := comet.NewNodes("fake-1", endpoints, time.Minute, comet.WithTimeout(2*time.Second))
	require.NoError(t, err)
	nodes.PollInterval, nodes.BlocksOnDemand = time.Millisecond, a.blocksOnDemand
	a.Nodes = nodes
}

func (f *fakeNode) sent() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string(nil), f.received...)
}

func (f *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var request struct {
		Method string
		Params struct {
			Path, Data string
			Tx, Hash   []byte
			Height     string
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, "no JSON", http.StatusBadRequest)
		return
	}
	answer := func(result any) {
		_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": 1, "result": result})
	}
	refuse := func(text string) {
		_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": 1, "error": map[string]any{"code": -32603, "message": "Internal error", "data": text}})
	}
	height, _ := strconv.ParseInt(request.Params.Height, 10, 64)
	switch request.Method {
	case "unconfirmed_txs":
		answer(map[string]any{"total": strconv.Itoa(f.backlog)})
	case "validators":
		answer(f.members(height))
	case "consensus_state":
		step := "4" // it waits for votes
		if f.onDemand {
			step = "2" // for a transaction
		}
		answer(map[string]any{"round_state": map[string]any{"height/round/step": fmt.Sprintf("%d/0/%s", f.height+1, step)}})
	case "commit":
		if height < f.first {
			refuse(fmt.Sprintf("height %d is not available, lowest height is %d", height, f.first))
			return
		}
		hash := strings.Repeat("AB", 32)
		answer(map[string]any{"canonical": true, "signed_header": map[string]any{
			"header": map[string]any{"chain_id": f.chainID, "height": request.Params.Height, "time": f.time(height), "validators_hash": hash},
			"commit": map[string]any{
				"height": request.Params.Height, "round": 0, "block_id": map[string]any{"hash": hash, "parts": map[string]any{"total": 1, "hash": hash}},
				"signatures": []any{map[string]any{"block_id_flag": 1, "validator_address": "", "timestamp": time.Time{}, "signature": nil}},
			},
		}})
	case "block":
		txs := []string{}
		for _, hash := range f.blocks[height] {
			txs = append(txs, base64.StdEncoding.EncodeToString(f.raw[hash]))
		}
		answer(map[string]any{"block": map[string]any{
			"header": map[string]any{"chain_id": f.chainID, "height": request.Params.Height, "time": f.time(height)}, "data": map[string]any{"txs": txs},
		}})
	case "block_results":
		if f.noResult {
			refuse("node is not persisting finalize block responses")
			return
		}
		results := []any{}
		for _, hash := range f.blocks[height] {
			results = append(results, txResult(f.included[hash]))
		}
		answer(map[string]any{"height": request.Params.Height, "txs_results": results})
	case "tx_search":
		if f.noIndex {
			refuse("transaction indexing is disabled")
			return
		}
		found := []any{}
		for _, tx := range f.history {
			found = append(found, map[string]any{"hash": comet.TxHash(tx.Raw), "height": fmt.Sprint(tx.Height), "tx_result": txResult(tx.TxResult), "tx": tx.Raw})
		}
		answer(map[string]any{"txs": found, "total_count": fmt.Sprint(len(found))})
	case "status":
		if !f.still && (!f.onDemand || len(f.pending) > 0) {
			f.block()
		}
		answer(map[string]any{
			"node_info": map[string]any{"id": "ab", "network": f.chainID, "version": "fake"},
			"sync_info": map[string]any{
				"latest_app_hash": "AB", "latest_block_height": strconv.FormatInt(f.height, 10),
				"latest_block_time": f.time(f.height), "catching_up": false,
			},
			"validator_info": map[string]any{"address": "8A5875C75081AEFB603A23178350AE4542803C24", "voting_power": "0"},
		})
	case "net_info":
		answer(map[string]any{"n_peers": "1"})
	case "abci_query":
		data, _ := hex.DecodeString(request.Params.Data)
		answer(map[string]any{"response": f.query(request.Params.Path, data, height)})
	case "broadcast_tx_sync":
		f.broadcast(w, request.Params.Tx, answer)
	case "tx":
		hash := fmt.Sprintf("%X", request.Params.Hash)
		if f.noIndex {
			refuse("transaction indexing is disabled")
			return
		}
		if in, ok := f.included[hash]; ok {
			answer(map[string]any{"hash": hash, "height": fmt.Sprint(in.Height), "tx_result": txResult(in)})
			return
		}
		refuse("tx (" + hash + ") not found")
	default:
		f.t.Errorf("the fake knows no %s", request.Method)
	}
}

func txResult(r comet.TxResult) map[string]any {
	return map[string]any{"code": r.Code, "codespace": r.Codespace, "log": r.Log, "gas_wanted": "1", "gas_used": "1"}
}

// time is that of a block: they come quickly, a minute after the genesis, whose time the first
// one has.
func (f *fakeNode) time(height int64) time.Time {
	if height == max(1, f.first) {
		height -= time.Minute.Milliseconds()
	}
	return time.Unix(1700000000, 0).UTC().Add(time.Duration(height) * time.Millisecond)
}

// members answers for the consensus set.
func (f *fakeNode) members(height int64) map[string]any {
	set := f.set
	if set == nil {
		for _, v := range append([]validator{*f.record}, f.others...) {
			if v.status == bondBonded && !v.jailed {
				set = append(set, chain.SetMember{PubKey: v.pubKey, Power: new(big.Int).Quo(v.tokens, big.NewInt(1000000)).Int64()})
			}
		}
	}
	all := []any{}
	for _, m := range set {
		all = append(all, map[string]any{"address": keys.Address(m.PubKey), "pub_key": map[string]any{"type": "tendermint/PubKeyEd25519", "value": m.PubKey}, "voting_power": fmt.Sprint(m.Power)})
	}
	return map[string]any{"block_height": fmt.Sprint(height), "validators": all, "count": fmt.Sprint(len(all)), "total": fmt.Sprint(len(all))}
}

func (f *fakeNode) block() {
	f.height++
	for _, hash := range f.pending {
		o := outcome{}
		if len(f.outcomes) > 0 {
			o, f.outcomes = f.outcomes[0], f.outcomes[1:]
		}
		if o.drop {
			continue
		}
		if o.code != codeWrongSequence {
			f.sequence++
		}
		if o.code == 0 {
			f.selfDelegation, f.record.jailed = 0, true
		}
		f.blocks[f.height] = append(f.blocks[f.height], hash)
		f.included[hash] = comet.TxResult{Height: f.height, Code: o.code, Codespace: o.codespace, Log: o.log}
	}
	f.pending = nil
}

func (f *fakeNode) broadcast(w http.ResponseWriter, tx []byte, answer func(any)) {
	hash := comet.TxHash(tx)
	f.received = append(f.received, hash)
	f.raw[hash] = tx
	r := reply{keep: true}
	if len(f.broadcasts) > 0 {
		r, f.broadcasts = f.broadcasts[0], f.broadcasts[1:]
	}
	if r.keep {
		f.pending = append(f.pending, hash)
	}
	if r.takeOther {
		f.sequence++
	}
	if r.hangUp {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err == nil {
			_ = conn.Close()
		}
		return
	}
	answer(map[string]any{"code": r.code, "codespace": map[bool]string{true: "sdk"}[r.code != 0], "log": r.log, "hash": hash})
}

func (f *fakeNode) query(path string, request []byte, height int64) map[string]any {
	ok := func(value message) map[string]any {
		return map[string]any{"code": 0, "height": fmt.Sprint(cmp.Or(f.stateHeight, f.height)), "value": base64.StdEncoding.EncodeToString(value)}
	}
	no := func(codespace string, code uint32, log string) map[string]any {
		return map[string]any{"code": code, "codespace": codespace, "log": log, "height": "0"}
	}
	f.requests[path] = request
	if o, set := f.refusals[path]; set {
		return no(o.codespace, o.code, o.log)
	}
	if m, set := f.earlier[path]; set && 0 < height && height < f.height {
		return ok(m)
	}
	if m, set := f.answers[path]; set {
		return ok(m)
	}
	op := mustOperator(f.t, nil, words12)
	one := func(m message) message { return message(nil).addMessage(1, m) }
	record := func(v validator) message {
		m := message(nil).addString(1, v.operator).addMessage(2, packAny(urlEd25519, message(nil).addBytes(1, v.pubKey)))
		if v.jailed {
			m = m.addUint(3, 1)
		}
		return m.addUint(4, v.status).addString(5, v.tokens.String()).addMessage(7, message(nil).addString(1, v.moniker)).addUint(8, uint64(v.unbondingHeight)).addString(11, v.minSelfDelegation.String())
	}
	switch path {
	case pathStakingParams:
		return ok(one(message(nil).addMessage(1, message(nil).addUint(1, 20)).addUint(2, 20).addUint(3, 7).addString(5, f.denom).addString(6, "0")))
	case pathValidator:
		if asked, err := bytesField(request, 1); err != nil || f.record.operator != string(asked) {
			return no(codespaceSDK, codeKeyNotFound, "rpc error: code = NotFound desc = validator not found")
		}
		return ok(one(record(*f.record)))
	case pathValidators:
		var all message
		for _, v := range append([]validator{*f.record}, f.others...) {
			if v.operator != "" {
				all = all.addMessage(1, record(v))
			}
		}
		return ok(all)
	case pathDelegation:
		if f.pruned > 0 {
			f.pruned--
			return no(codespaceSDK, codeNotFound, "failed to load state at height 9; version does not exist (latest height: 20)")
		}
		if f.selfDelegation == 0 {
			return no(codespaceSDK, codeKeyNotFound, "not found")
		}
		return ok(one(message(nil).addMessage(1, message(nil).addString(1, op.account)).addMessage(2, coin("stake", big.NewInt(f.selfDelegation)))))
	case pathUnbonding:
		if f.unbonding == 0 {
			return no(codespaceSDK, codeKeyNotFound, "not found")
		}
		var u message
		for range f.unbonding {
			u = u.addMessage(3, message(nil).addUint(1, 5).addMessage(2, message(nil).addUint(1, 1700000100)).addString(4, "1"))
		}
		return ok(one(u))
	case pathSigningInfo:
		return no(codespaceSDK, codeKeyNotFound, "not found")
	case pathBalance:
		address, _ := bytesField(request, 1)
		return ok(one(coin(f.denom, big.NewInt(f.balances[string(address)]))))
	case pathAccountInfo, pathAccount:
		base := message(nil).addString(1, op.account)
		if f.key != "" {
			base = base.addMessage(2, packAny(f.key, nil))
		}
		base = base.addUint(3, 5).addUint(4, f.sequence)
		switch {
		case f.strange:
			return no(codespaceSDK, codeKeyNotFound, "rpc error: code = NotFound desc = account not found: key not found")
		case path == pathAccount:
			return ok(one(packAny("/cosmos.auth.v1beta1.BaseAccount", base)))
		case !f.old:
			return ok(one(base))
		}
	case pathSimulate:
		if len(f.simulated) > 0 {
			o := f.simulated[0]
			f.simulated = f.simulated[1:]
			if o.code != 0 {
				return no(o.codespace, o.code, o.log)
			}
		}
		return ok(message(`{"gas_info":{"gas_wanted":"0","gas_used":"100000"}}`))
	}
	return no(codespaceSDK, codeUnknownRequest, "unknown query path: unknown request")
}
