// Package standin is a fake Pocket V1 network for tests. It serves the RPC of v0.0.1-pre-alpha.1, as
// recorded from real nodes. By default its validator set behaves correctly, and Quirks enables each of
// the real release's defects. All nodes share one state, there is no peer-to-peer network, and the quorum
// certificates hold no real signatures.
package standin

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Quirks are the ways in which the real release deviates from a correct validator set.
type Quirks struct {
	// KeepsUnstakedInSet keeps unstaked validators in the consensus set permanently.
	KeepsUnstakedInSet bool
	// NeverRestakes ignores a stake transaction if the validator has ever been staked before.
	NeverRestakes bool
	// OnlyQuorumSigns limits a quorum certificate to just over two thirds of the validators.
	OnlyQuorumSigns bool
}

// Options describe a network.
type Options struct {
	NetworkID string
	// Validators is the number of genesis validators. Accounts is the number of funded keys, including
	// those of the genesis validators.
	Validators, Accounts int
	BlockTime            time.Duration
	// UnstakingBlocks is how long an unstake takes.
	UnstakingBlocks int64
	Quirks
}

// Amounts in uPOKT. Fee and MinimumStake are the governance parameters that were recorded from a real node.
const (
	Fee            = 10_000
	MinimumStake   = 15_000_000_000
	initialBalance = 100_000_000_000_000
	genesisStake   = 1_000_000_000_000
)

// validatorRow is an entry of the validator table.
type validatorRow struct {
	key             ed25519.PublicKey
	url             string
	staked          uint64
	pausedHeight    int64 // height; -1 if not paused
	unstakingHeight int64 // height; -1 if not unstaking
}

type includedTx struct {
	hash string
	code int64
}

type block struct {
	rows      map[string]validatorRow // validator table after the block, by address
	set       []string                // consensus set that decided the block
	signers   []string
	txs       []includedTx
	timestamp time.Time
}

// Network is a running fake network.
type Network struct {
	Options

	mu        sync.Mutex
	keys      []ed25519.PrivateKey
	servers   []*httptest.Server
	running   []bool
	balances  map[string]uint64
	rows      map[string]validatorRow
	blocks    []block // blocks[i] is the block at height i+1
	mempool   []tx
	committed map[string]bool
	stop      chan struct{}
	done      sync.WaitGroup
}

// Start starts a network: one node for every account.
func Start(options Options) *Network {
	network := &Network{
		Options: options, balances: map[string]uint64{}, rows: map[string]validatorRow{}, committed: map[string]bool{},
		stop: make(chan struct{}),
	}
	for i := range options.Accounts {
		seed := sha256.Sum256(fmt.Appendf(nil, "stand-in %s %d", options.NetworkID, i))
		key := ed25519.NewKeyFromSeed(seed[:])
		network.keys = append(network.keys, key)
		public, _ := key.Public().(ed25519.PublicKey)
		network.balances[address(public)] = initialBalance
		if i < options.Validators {
			network.rows[address(public)] = validatorRow{
				key: public, url: fmt.Sprintf("validator-%03d-pocket:42069", i+1), staked: genesisStake, pausedHeight: -1, unstakingHeight: -1,
			}
		}
		network.running = append(network.running, true)
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { network.serve(i, w, r) })
		network.servers = append(network.servers, httptest.NewServer(handler))
	}
	network.done.Go(network.produceBlocks)
	return network
}

// Close stops the network and its servers.
func (n *Network) Close() {
	close(n.stop)
	n.done.Wait()
	for _, s := range n.servers {
		s.Close()
	}
}

// RPC returns the RPC address of a node.
func (n *Network) RPC(nodeIndex int) string { return n.servers[nodeIndex].URL }

// Key returns the private key of validator i as 128 hex digits. Pocket uses that format in its Kubernetes Secret
// named validators-private-keys.
func (n *Network) Key(i int) string { return hex.EncodeToString(n.keys[i]) }

// SetRunning starts or stops a node.
func (n *Network) SetRunning(nodeIndex int, running bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running[nodeIndex] = running
}

// Pause marks validator i as paused, which is Pocket's word for jailed.
func (n *Network) Pause(i int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	public, _ := n.keys[i].Public().(ed25519.PublicKey)
	validator := n.rows[address(public)]
	validator.pausedHeight = int64(len(n.blocks))
	n.rows[address(public)] = validator
}

// Height returns the height of the latest block.
func (n *Network) Height() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return int64(len(n.blocks))
}

func address(key ed25519.PublicKey) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:20])
}

func (n *Network) produceBlocks() {
	tick := time.NewTicker(n.BlockTime)
	defer tick.Stop()
	for {
		select {
		case <-n.stop:
			return
		case <-tick.C:
			n.mu.Lock()
			n.produceBlock()
			n.mu.Unlock()
		}
	}
}

// nextSet returns the consensus set of the next block.
func (n *Network) nextSet() (members []string) {
	for _, addr := range slices.Sorted(maps.Keys(n.rows)) {
		if validator := n.rows[addr]; n.KeepsUnstakedInSet || validator.unstakingHeight == -1 || validator.unstakingHeight > int64(len(n.blocks)) {
			members = append(members, addr)
		}
	}
	return members
}

// produceBlock adds a block if more than two thirds of the set are running.
func (n *Network) produceBlock() {
	set := n.nextSet()
	var signers []string
	for i, key := range n.keys {
		public, _ := key.Public().(ed25519.PublicKey)
		if n.running[i] && slices.Contains(set, address(public)) {
			signers = append(signers, address(public))
		}
	}
	if 3*len(signers) <= 2*len(set) {
		return
	}
	height := int64(len(n.blocks)) + 1
	if n.OnlyQuorumSigns { // rotate the signers, so that each block omits other validators
		offset := int(height) % len(signers)
		signers = slices.Concat(signers[offset:], signers[:offset])[:len(set)*2/3+1]
	}
	produced := block{set: set, signers: signers, timestamp: time.Now().UTC()}
	for _, pending := range n.mempool {
		if n.apply(pending, height) {
			produced.txs = append(produced.txs, includedTx{hash: pending.hash})
			n.committed[pending.hash] = true
		}
	}
	n.mempool = nil
	produced.rows = maps.Clone(n.rows)
	n.blocks = append(n.blocks, produced)
}

// apply executes a transaction. It returns false for an invalid transaction, which is dropped silently.
func (n *Network) apply(transaction tx, height int64) bool {
	existing, exists := n.rows[transaction.address]
	stillStaked := existing.unstakingHeight == -1 || existing.unstakingHeight > height-1
	restakeAllowed := !n.NeverRestakes && !stillStaked
	switch {
	case n.balances[transaction.address] < Fee+transaction.amount:
		return false
	case transaction.isStake && exists && !restakeAllowed:
		return false
	case transaction.isStake && transaction.amount < MinimumStake:
		return false
	case transaction.isStake:
		n.rows[transaction.address] = validatorRow{
			key: transaction.key, url: transaction.url, staked: transaction.amount, pausedHeight: -1, unstakingHeight: -1,
		}
		n.balances[transaction.address] -= Fee + transaction.amount
	case !exists || existing.unstakingHeight != -1:
		return false
	default:
		existing.unstakingHeight = height + n.UnstakingBlocks
		n.rows[transaction.address] = existing
		n.balances[transaction.address] -= Fee
	}
	return true
}

func (n *Network) serve(nodeIndex int, w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.running[nodeIndex] {
		panic(http.ErrAbortHandler)
	}
	var request struct {
		Height  int64  `json:"height"`
		Page    int    `json:"page"`
		PerPage int    `json:"per_page"`
		Address string `json:"address"`
		Name    string `json:"param_name"`
		Raw     string `json:"raw_hex_bytes"`
	}
	body, err := io.ReadAll(r.Body)
	if err != nil || len(body) > 0 && json.Unmarshal(body, &request) != nil {
		writeError(w, http.StatusBadRequest, "bad request")
		return
	}
	latest := int64(len(n.blocks))
	height := request.Height
	if height == 0 {
		height = latest
	}
	rows := n.rows
	if height < latest && height > 0 {
		rows = n.blocks[height-1].rows
	}
	switch r.URL.Path {
	case "/v1/health":
	case "/v1/version":
		w.Header().Set("Content-Type", "text/plain; charset=UTF-8")
		_, _ = io.WriteString(w, "v0.0.1-pre-alpha.1")
	case "/v1/query/height":
		writeJSON(w, map[string]int64{"height": latest})
	case "/v1/consensus/state":
		writeJSON(w, map[string]int64{"height": latest + 1, "round": 0, "step": 1})
	case "/v1/query/validator":
		validator, ok := rows[request.Address]
		if !ok {
			writeError(w, http.StatusInternalServerError, "no rows in result set")
			return
		}
		writeJSON(w, validatorJSON(request.Address, validator))
	case "/v1/query/validators":
		all := slices.Sorted(maps.Keys(rows))
		from := min(len(all), (request.Page-1)*request.PerPage)
		list := []any{}
		for _, addr := range all[from:min(len(all), from+request.PerPage)] {
			list = append(list, validatorJSON(addr, rows[addr]))
		}
		writeJSON(w, map[string]any{
			"page": request.Page, "total_pages": (len(all) + request.PerPage - 1) / request.PerPage, "total_validators": len(all), "validators": list,
		})
	case "/v1/query/balance":
		writeJSON(w, map[string]uint64{"balance": n.balances[request.Address]})
	case "/v1/query/param":
		values := map[string]int64{
			"validator_minimum_stake":       MinimumStake,
			"message_stake_validator_fee":   Fee,
			"message_unstake_validator_fee": Fee,
			"validator_unstaking_blocks":    n.UnstakingBlocks,
		}
		writeJSON(w, map[string]string{"parameter_name": request.Name, "parameter_value": strconv.FormatInt(values[request.Name], 10)})
	case "/v1/query/block":
		if request.Height < 1 || request.Height > latest {
			writeError(w, http.StatusInternalServerError, "block not found")
			return
		}
		writeJSON(w, n.blockJSON(request.Height))
	case "/v1/query/unconfirmed_txs":
		// Always return the error that a real node returns while its mempool is not empty.
		writeError(w, http.StatusInternalServerError, "CODE: 135, ERROR: the transaction is not committed")
	case "/v1/client/broadcast_tx_sync":
		n.acceptTx(w, request.Raw)
	default:
		http.NotFound(w, r)
	}
}

// acceptTx adds a transaction to the mempool. Like a real node, it checks only the encoding and the
// signature, and not whether the transaction can succeed.
func (n *Network) acceptTx(w http.ResponseWriter, text string) {
	raw, err := hex.DecodeString(text)
	if err != nil {
		writeError(w, http.StatusBadRequest, "cannot decode tx bytes")
		return
	}
	transaction, err := parseTx(raw)
	switch {
	case err != nil:
		writeError(w, http.StatusInternalServerError, "CODE: 26, ERROR: an error occurred unmarshalling the structure in protobuf: "+err.Error())
	case !ed25519.Verify(transaction.key, transaction.signBytes, transaction.signature):
		writeError(w, http.StatusInternalServerError, "CODE: 10, ERROR: the public key / signature combination is not valid for the msg")
	case n.committed[transaction.hash]:
		writeError(w, http.StatusInternalServerError, "CODE: 95, ERROR: the transaction is already committed")
	case !slices.ContainsFunc(n.mempool, func(other tx) bool { return other.hash == transaction.hash }):
		n.mempool = append(n.mempool, transaction)
	}
}

func (n *Network) blockJSON(height int64) any {
	stored := n.blocks[height-1]
	signatures := []any{}
	for _, signer := range stored.signers {
		signatures = append(signatures, map[string]string{"address": signer, "signature": "00"})
	}
	txs := []any{}
	for i, transaction := range stored.txs {
		txs = append(txs, map[string]any{
			"height": height, "index": i, "result_code": transaction.code, "tx": map[string]any{"hash": transaction.hash, "height": height},
		})
	}
	state := sha3.Sum256(strconv.AppendInt(nil, height, 10))
	return map[string]any{
		"block_header": map[string]any{
			"height": height, "network_id": n.NetworkID, "state_hash": hex.EncodeToString(state[:]), "timestamp": stored.timestamp.String(),
			"quorum_cert": map[string]any{"height": height, "threshold_sig": map[string]any{"signatures": signatures}},
		},
		"transactions": txs,
	}
}

func validatorJSON(address string, r validatorRow) any {
	return map[string]any{
		"actor_type": "validator", "address": address, "chains": nil, "output_addr": address, "paused_height": r.pausedHeight,
		"public_key": hex.EncodeToString(r.key), "service_url": r.url,
		"staked_amount": strconv.FormatUint(r.staked, 10), "unstaking_height": r.unstakingHeight,
	}
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json; charset=UTF-8")
	_ = json.NewEncoder(w).Encode(v) // the client may be gone
}

func writeError(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=UTF-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text)
}
