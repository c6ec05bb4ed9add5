package comet

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	keyEd25519   = "tendermint/PubKeyEd25519"
	keySecp256k1 = "tendermint/PubKeySecp256k1"

	// Limits of the protocol: types.MaxVotesCount, types.MaxTotalVotingPower
	// and types.MaxChainIDLen of CometBFT.
	maxValidators = 10000
	maxPower      = math.MaxInt64 / 8
	maxChainID    = 50

	addressLen = 20
)

// natural is a non-negative integer. CometBFT encodes it as a JSON string, or in some responses as a number.
type natural int64

// UnmarshalJSON accepts a string or a number.
func (n *natural) UnmarshalJSON(b []byte) error {
	s := string(b)
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		s = s[1 : len(s)-1]
	}
	// ParseUint, unlike ParseInt, takes no sign.
	v, err := strconv.ParseUint(s, 10, 63)
	if err != nil {
		return errors.New("a number is not an integer from 0 to 2^63-1")
	}
	*n = natural(v)
	return nil
}

// gas is like natural, but also allows -1, which means no limit.
type gas int64

// UnmarshalJSON accepts -1 or a natural.
func (g *gas) UnmarshalJSON(b []byte) error {
	if s := strings.Trim(string(b), `"`); s == "-1" {
		*g = -1
		return nil
	}
	return (*natural)(g).UnmarshalJSON(b)
}

// hexBytes are bytes that CometBFT writes as uppercase hex.
type hexBytes []byte

// UnmarshalText takes hex digits of either case.
func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	if *h, err = hex.DecodeString(string(text)); err != nil {
		return errors.New("bytes are not valid hex")
	}
	return nil
}

// requireFields takes pairs of a field name and a bool that is true if the field is valid. Its error
// names the invalid fields.
func requireFields(fields ...any) error {
	var names []string
	for i := 0; i+1 < len(fields); i += 2 {
		if !fields[i+1].(bool) {
			names = append(names, fields[i].(string))
		}
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("missing or malformed: %s", strings.Join(names, ", "))
}

func parseEnvelope(body []byte) (json.RawMessage, *rpcError, error) {
	var env struct {
		Version string          `json:"jsonrpc"`
		Result  json.RawMessage `json:"result"`
		Error   *rpcError       `json:"error"`
	}
	if err := json.Unmarshal(body, &env); err != nil {
		return nil, nil, errors.New("not a JSON object")
	}
	if env.Version != "2.0" {
		return nil, nil, errors.New(`no "jsonrpc":"2.0"`)
	}
	if env.Error != nil {
		return nil, env.Error, nil
	}
	if len(env.Result) == 0 || bytes.Equal(env.Result, []byte("null")) {
		return nil, nil, errors.New("neither result nor error")
	}
	return env.Result, nil, nil
}

func decode(raw []byte, into any) error {
	err := json.Unmarshal(raw, into)
	// The decoder's error would print the whole anonymous struct type.
	var mismatch *json.UnmarshalTypeError
	if errors.As(err, &mismatch) {
		return fmt.Errorf("the result has an unexpected %s (%s)", mismatch.Value, mismatch.Field)
	}
	if err != nil {
		return fmt.Errorf("decode result: %w", err)
	}
	return nil
}

// isAddress reports whether s is an address in the form CometBFT prints.
func isAddress(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == addressLen && strings.ToUpper(s) == s
}

func isHex(s string) bool {
	_, err := hex.DecodeString(s)
	return err == nil
}

func parseStatus(raw []byte) (chain.Node, error) {
	var r struct {
		NodeInfo struct {
			ID      string `json:"id"`
			Network string `json:"network"`
			Version string `json:"version"`
		} `json:"node_info"`
		SyncInfo struct {
			AppHash    *string    `json:"latest_app_hash"`
			Height     *natural   `json:"latest_block_height"`
			Earliest   natural    `json:"earliest_block_height"`
			Time       *time.Time `json:"latest_block_time"`
			CatchingUp *bool      `json:"catching_up"`
		} `json:"sync_info"`
		Validator struct {
			Address string   `json:"address"`
			Power   *natural `json:"voting_power"`
		} `json:"validator_info"`
	}
	if err := decode(raw, &r); err != nil {
		return chain.Node{}, err
	}
	s := r.SyncInfo
	if err := requireFields(
		"node_info.id", r.NodeInfo.ID != "",
		"node_info.network", r.NodeInfo.Network != "" && len(r.NodeInfo.Network) <= maxChainID,
		"sync_info.latest_app_hash", s.AppHash != nil && isHex(*s.AppHash),
		"sync_info.latest_block_height", s.Height != nil,
		"sync_info.latest_block_time", s.Time != nil,
		"sync_info.catching_up", s.CatchingUp != nil,
		"validator_info.address", isAddress(r.Validator.Address),
		"validator_info.voting_power", r.Validator.Power != nil && *r.Validator.Power <= maxPower,
	); err != nil {
		return chain.Node{}, err
	}
	return chain.Node{
		ChainID: r.NodeInfo.Network, Version: r.NodeInfo.Version, NodeID: r.NodeInfo.ID,
		Height: int64(*s.Height), Earliest: int64(s.Earliest), BlockTime: *s.Time,
		AppHash: strings.ToUpper(*s.AppHash), CatchingUp: *s.CatchingUp,
		Address: r.Validator.Address, VotingPower: int64(*r.Validator.Power),
	}, nil
}

// Values of CometBFT's RoundStepType. stepNewHeight is the wait for timeout_commit, and stepCommit is the last step.
const (
	stepNewHeight = 1
	stepNewRound  = 2
	stepCommit    = 8
)

// parsePhase derives a node's phase from consensus_state. A node stays in stepNewRound only in round 0,
// and only while it waits for transactions.
func parsePhase(raw []byte) (chain.Phase, error) {
	var r struct {
		State struct {
			At string `json:"height/round/step"`
		} `json:"round_state"`
	}
	if err := decode(raw, &r); err != nil {
		return 0, err
	}
	parts := strings.Split(r.State.At, "/")
	step, err := strconv.Atoi(parts[len(parts)-1])
	validStep := err == nil && step >= stepNewHeight && step <= stepCommit
	if err := requireFields("round_state.height/round/step", len(parts) == 3 && validStep); err != nil {
		return 0, err
	}
	switch {
	case step == stepNewHeight:
		return chain.Pausing, nil
	case step == stepNewRound && parts[1] == "0":
		return chain.Idle, nil
	}
	return chain.Deciding, nil
}

func parseNetInfo(raw []byte) (int, error) {
	var r struct {
		Peers *natural `json:"n_peers"`
	}
	if err := decode(raw, &r); err != nil {
		return 0, err
	}
	if err := requireFields("n_peers", r.Peers != nil && *r.Peers <= 1<<20); err != nil {
		return 0, err
	}
	return int(*r.Peers), nil
}

type member struct {
	chain.Member
	keyType string
}

type page struct {
	height  int64
	members []member
	total   int
}

func parseValidators(raw []byte) (page, error) {
	var r struct {
		Height     *natural `json:"block_height"`
		Total      *natural `json:"total"`
		Count      *natural `json:"count"`
		Validators []struct {
			Address string `json:"address"`
			PubKey  struct {
				Type  string `json:"type"`
				Value []byte `json:"value"`
			} `json:"pub_key"`
			Power *natural `json:"voting_power"`
		} `json:"validators"`
	}
	if err := decode(raw, &r); err != nil {
		return page{}, err
	}
	if err := requireFields(
		"block_height", r.Height != nil,
		"total", r.Total != nil && *r.Total <= maxValidators,
		"count", r.Count != nil && int(*r.Count) == len(r.Validators),
		"validators", len(r.Validators) > 0,
	); err != nil {
		return page{}, err
	}
	p := page{height: int64(*r.Height), total: int(*r.Total)}
	for i, v := range r.Validators {
		if err := requireFields(
			"address", isAddress(v.Address),
			"pub_key", len(v.PubKey.Value) > 0 && (v.PubKey.Type != keyEd25519 || addressOf(v.PubKey.Value) == v.Address),
			"voting_power", v.Power != nil && *v.Power > 0 && *v.Power <= maxPower,
		); err != nil {
			return page{}, fmt.Errorf("validator %d: %w", i, err)
		}
		p.members = append(p.members, member{
			Member:  chain.Member{Address: v.Address, PubKey: v.PubKey.Value, Power: int64(*v.Power)},
			keyType: v.PubKey.Type,
		})
	}
	return p, nil
}

// addressOf is the consensus address of an ed25519 key.
func addressOf(pub []byte) string {
	sum := sha256.Sum256(pub)
	return strings.ToUpper(hex.EncodeToString(sum[:addressLen]))
}

type signature struct {
	vote    chain.Vote
	address string // empty when absent
	time    time.Time
	bytes   []byte
}

// blockID is what a vote for a block signs.
type blockID struct {
	hash       []byte
	partsTotal uint32
	partsHash  []byte
}

type signedHeader struct {
	chainID        string
	height         int64
	round          int32
	block          blockID
	time           time.Time
	validatorsHash string
	signatures     []signature
	canonical      bool
	digest         [sha256.Size]byte // hash of the whole RPC result
}

func parseCommit(raw []byte) (signedHeader, error) {
	var r struct {
		SignedHeader struct {
			Header struct {
				ChainID        string     `json:"chain_id"`
				Height         *natural   `json:"height"`
				Time           *time.Time `json:"time"`
				ValidatorsHash string     `json:"validators_hash"`
			} `json:"header"`
			Commit struct {
				Height *natural `json:"height"`
				Round  *int32   `json:"round"`
				Block  struct {
					Hash  hexBytes `json:"hash"`
					Parts struct {
						Total uint32   `json:"total"`
						Hash  hexBytes `json:"hash"`
					} `json:"parts"`
				} `json:"block_id"`
				Signatures []struct {
					Flag      chain.Vote `json:"block_id_flag"`
					Address   string     `json:"validator_address"`
					Time      time.Time  `json:"timestamp"`
					Signature []byte     `json:"signature"`
				} `json:"signatures"`
			} `json:"commit"`
		} `json:"signed_header"`
		Canonical *bool `json:"canonical"`
	}
	if err := decode(raw, &r); err != nil {
		return signedHeader{}, err
	}
	h, c := r.SignedHeader.Header, r.SignedHeader.Commit
	if err := requireFields(
		"header.chain_id", h.ChainID != "" && len(h.ChainID) <= maxChainID,
		"header.height", h.Height != nil && *h.Height > 0,
		"header.time", h.Time != nil,
		"header.validators_hash", len(h.ValidatorsHash) == 2*sha256.Size && isHex(h.ValidatorsHash),
		"commit.height", c.Height != nil && h.Height != nil && *c.Height == *h.Height,
		"commit.round", c.Round != nil && *c.Round >= 0,
		"commit.block_id.hash", len(c.Block.Hash) == sha256.Size,
		"commit.block_id.parts.total", c.Block.Parts.Total > 0,
		"commit.block_id.parts.hash", len(c.Block.Parts.Hash) == sha256.Size,
		"commit.signatures", len(c.Signatures) > 0 && len(c.Signatures) <= maxValidators,
		"canonical", r.Canonical != nil,
	); err != nil {
		return signedHeader{}, err
	}
	out := signedHeader{
		chainID: h.ChainID, height: int64(*h.Height), time: *h.Time,
		validatorsHash: strings.ToUpper(h.ValidatorsHash), canonical: *r.Canonical,
		round: *c.Round, block: blockID{hash: c.Block.Hash, partsTotal: c.Block.Parts.Total, partsHash: c.Block.Parts.Hash},
		signatures: make([]signature, 0, len(c.Signatures)),
	}
	for i, s := range c.Signatures {
		switch {
		case s.Flag == chain.Absent && s.Address == "":
		case (s.Flag == chain.ForBlock || s.Flag == chain.ForNil) && isAddress(s.Address):
		default:
			return signedHeader{}, fmt.Errorf("signature %d has block_id_flag %d and address %q",
				i, s.Flag, fault.Clip(s.Address, 2*addressLen))
		}
		out.signatures = append(out.signatures, signature{vote: s.Flag, address: s.Address, time: s.Time, bytes: s.Signature})
	}
	return out, nil
}

// QueryResult is the application's response to an ABCI query.
type QueryResult struct {
	Code      uint32
	Codespace string
	Log       string
	Value     []byte
	Height    int64 // 0 if the application does not report it
}

func parseQuery(raw []byte) (QueryResult, error) {
	var r struct {
		Response *struct {
			Code      *uint32  `json:"code"`
			Codespace string   `json:"codespace"`
			Log       string   `json:"log"`
			Value     []byte   `json:"value"`
			Height    *natural `json:"height"`
		} `json:"response"`
	}
	if err := decode(raw, &r); err != nil {
		return QueryResult{}, err
	}
	if r.Response == nil {
		return QueryResult{}, requireFields("response", false)
	}
	if err := requireFields("response.code", r.Response.Code != nil, "response.height", r.Response.Height != nil); err != nil {
		return QueryResult{}, err
	}
	return QueryResult{
		Code: *r.Response.Code, Codespace: r.Response.Codespace, Log: r.Response.Log,
		Value: r.Response.Value, Height: int64(*r.Response.Height),
	}, nil
}

func parseUnconfirmed(raw []byte) ([][]byte, error) {
	var r struct {
		Total *natural `json:"total"`
		Txs   [][]byte `json:"txs"`
	}
	if err := decode(raw, &r); err != nil {
		return nil, err
	}
	return r.Txs, requireFields("total", r.Total != nil)
}

// CheckResult is the result of CheckTx. Code 0 means only that the transaction is in the node's mempool.
type CheckResult struct {
	Code      uint32
	Codespace string
	Log       string
	Hash      string // uppercase hex
}

func parseBroadcast(raw []byte) (CheckResult, error) {
	var r struct {
		Code      *uint32 `json:"code"`
		Codespace string  `json:"codespace"`
		Log       string  `json:"log"`
		Hash      string  `json:"hash"`
	}
	if err := decode(raw, &r); err != nil {
		return CheckResult{}, err
	}
	if err := requireFields("code", r.Code != nil, "hash", len(r.Hash) == 2*sha256.Size && isHex(r.Hash)); err != nil {
		return CheckResult{}, err
	}
	return CheckResult{Code: *r.Code, Codespace: r.Codespace, Log: r.Log, Hash: strings.ToUpper(r.Hash)}, nil
}

// TxResult is the result of a transaction that a block includes.
type TxResult struct {
	Hash      string // uppercase hex
	Height    int64
	Code      uint32
	Codespace string
	Log       string
	GasWanted int64 // -1 for no limit
	GasUsed   int64
	// Unknown is true if the block includes the transaction, but no node has stored its result. Code is invalid then.
	Unknown bool
}

type execResult struct {
	Code      *uint32 `json:"code"`
	Codespace string  `json:"codespace"`
	Log       string  `json:"log"`
	GasWanted *gas    `json:"gas_wanted"`
	GasUsed   *gas    `json:"gas_used"`
}

func (r *execResult) result(hash string, height int64) (TxResult, error) {
	if r == nil {
		return TxResult{}, requireFields("transaction result", false)
	}
	if err := requireFields("code", r.Code != nil, "gas_wanted", r.GasWanted != nil, "gas_used", r.GasUsed != nil); err != nil {
		return TxResult{}, err
	}
	return TxResult{
		Hash: hash, Height: height, Code: *r.Code, Codespace: r.Codespace, Log: r.Log,
		GasWanted: int64(*r.GasWanted), GasUsed: int64(*r.GasUsed),
	}, nil
}

func parseTx(raw []byte) (TxResult, error) {
	var r struct {
		Hash   string      `json:"hash"`
		Height *natural    `json:"height"`
		Result *execResult `json:"tx_result"`
	}
	if err := decode(raw, &r); err != nil {
		return TxResult{}, err
	}
	if err := requireFields("hash", len(r.Hash) == 2*sha256.Size && isHex(r.Hash), "height", r.Height != nil && *r.Height > 0); err != nil {
		return TxResult{}, err
	}
	return r.Result.result(strings.ToUpper(r.Hash), int64(*r.Height))
}

func parseTxSearch(raw []byte) (all []FoundTx, err error) {
	var r struct {
		Total *natural `json:"total_count"`
		Txs   []struct {
			Hash   string      `json:"hash"`
			Height *natural    `json:"height"`
			Result *execResult `json:"tx_result"`
			Tx     []byte      `json:"tx"`
		} `json:"txs"`
	}
	if err := decode(raw, &r); err != nil {
		return nil, err
	}
	if err := requireFields("total_count", r.Total != nil); err != nil {
		return nil, err
	}
	for i, t := range r.Txs {
		if err := requireFields("height", t.Height != nil && *t.Height > 0, "hash", strings.EqualFold(Hash(t.Tx), t.Hash)); err != nil {
			return nil, fmt.Errorf("transaction %d: %w", i, err)
		}
		result, err := t.Result.result(strings.ToUpper(t.Hash), int64(*t.Height))
		if err != nil {
			return nil, fmt.Errorf("transaction %d: %w", i, err)
		}
		all = append(all, FoundTx{TxResult: result, Raw: t.Tx})
	}
	return all, nil
}
