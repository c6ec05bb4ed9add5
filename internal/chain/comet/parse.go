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

// This file parses and validates the JSON of CometBFT's RPC responses.

const (
	// The types of public keys, as they appear in JSON.
	keyEd25519   = "tendermint/PubKeyEd25519"
	keySecp256k1 = "tendermint/PubKeySecp256k1"

	// Limits of the protocol: types.MaxVotesCount, types.MaxTotalVotingPower
	// and types.MaxChainIDLen of CometBFT.
	maxValidators    = 10000
	maxPower         = math.MaxInt64 / 8
	maxChainIDLength = 50

	// addressLen is the length of a consensus address in bytes.
	addressLen = 20
)

// nonNegativeInt is a non-negative integer. CometBFT encodes it as a JSON string, or in some responses as a number.
type nonNegativeInt int64

// UnmarshalJSON accepts a string or a number.
func (n *nonNegativeInt) UnmarshalJSON(raw []byte) error {
	text := string(raw)
	if len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	// ParseUint, unlike ParseInt, takes no sign.
	value, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return errors.New("a number is not an integer from 0 to 2^63-1")
	}
	*n = nonNegativeInt(value)
	return nil
}

// gasAmount is like nonNegativeInt, but also allows -1, which means no limit.
type gasAmount int64

// UnmarshalJSON accepts -1 or a non-negative integer.
func (g *gasAmount) UnmarshalJSON(b []byte) error {
	if s := strings.Trim(string(b), `"`); s == "-1" {
		*g = -1
		return nil
	}
	return (*nonNegativeInt)(g).UnmarshalJSON(b)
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

// parseEnvelope splits a JSON-RPC response into its result and its error. The last return value is an error if body is
// not a JSON-RPC response at all.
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
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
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
	var response struct {
		NodeInfo struct {
			ID      string `json:"id"`
			Network string `json:"network"`
			Version string `json:"version"`
		} `json:"node_info"`
		SyncInfo struct {
			AppHash    *string         `json:"latest_app_hash"`
			Height     *nonNegativeInt `json:"latest_block_height"`
			Earliest   nonNegativeInt  `json:"earliest_block_height"`
			Time       *time.Time      `json:"latest_block_time"`
			CatchingUp *bool           `json:"catching_up"`
		} `json:"sync_info"`
		Validator struct {
			Address string          `json:"address"`
			Power   *nonNegativeInt `json:"voting_power"`
		} `json:"validator_info"`
	}
	if err := decode(raw, &response); err != nil {
		return chain.Node{}, err
	}
	syncInfo := response.SyncInfo
	if err := requireFields(
		"node_info.id", response.NodeInfo.ID != "",
		"node_info.network", response.NodeInfo.Network != "" && len(response.NodeInfo.Network) <= maxChainIDLength,
		"sync_info.latest_app_hash", syncInfo.AppHash != nil && isHex(*syncInfo.AppHash),
		"sync_info.latest_block_height", syncInfo.Height != nil,
		"sync_info.latest_block_time", syncInfo.Time != nil,
		"sync_info.catching_up", syncInfo.CatchingUp != nil,
		"validator_info.address", isAddress(response.Validator.Address),
		"validator_info.voting_power", response.Validator.Power != nil && *response.Validator.Power <= maxPower,
	); err != nil {
		return chain.Node{}, err
	}
	return chain.Node{
		ChainID: response.NodeInfo.Network, Version: response.NodeInfo.Version, NodeID: response.NodeInfo.ID,
		Height: int64(*syncInfo.Height), Earliest: int64(syncInfo.Earliest), BlockTime: *syncInfo.Time,
		AppHash: strings.ToUpper(*syncInfo.AppHash), CatchingUp: *syncInfo.CatchingUp,
		Address: response.Validator.Address, VotingPower: int64(*response.Validator.Power),
	}, nil
}

// Values of CometBFT's RoundStepType. stepNewHeight is the wait for timeout_commit, stepNewRound precedes the proposal,
// and stepCommit is the last step.
const (
	stepNewHeight = 1
	stepNewRound  = 2
	stepCommit    = 8
)

// parsePhase derives a node's phase from consensus_state. A node stays in stepNewRound only in round 0,
// and only while it waits for transactions.
func parsePhase(raw []byte) (chain.ConsensusPhase, error) {
	var response struct {
		State struct {
			At string `json:"height/round/step"`
		} `json:"round_state"`
	}
	if err := decode(raw, &response); err != nil {
		return 0, err
	}
	parts := strings.Split(response.State.At, "/")
	step, err := strconv.Atoi(parts[len(parts)-1])
	validStep := err == nil && step >= stepNewHeight && step <= stepCommit
	if err := requireFields("round_state.height/round/step", len(parts) == 3 && validStep); err != nil {
		return 0, err
	}
	switch {
	case step == stepNewHeight:
		return chain.PhaseCommitTimeout, nil
	case step == stepNewRound && parts[1] == "0":
		return chain.PhaseIdle, nil
	}
	return chain.PhaseDeciding, nil
}

// parsePeerCount returns the number of peers in the response of net_info.
func parsePeerCount(raw []byte) (int, error) {
	var response struct {
		Peers *nonNegativeInt `json:"n_peers"`
	}
	if err := decode(raw, &response); err != nil {
		return 0, err
	}
	if err := requireFields("n_peers", response.Peers != nil && *response.Peers <= 1<<20); err != nil {
		return 0, err
	}
	return int(*response.Peers), nil
}

// typedMember is a validator of a consensus set, with the type of its public key.
type typedMember struct {
	chain.SetMember
	keyType string
}

// validatorPage is one page of the response to the method validators.
type validatorPage struct {
	height  int64
	members []typedMember
	total   int
}

func parseValidators(raw []byte) (validatorPage, error) {
	var response struct {
		Height     *nonNegativeInt `json:"block_height"`
		Total      *nonNegativeInt `json:"total"`
		Count      *nonNegativeInt `json:"count"`
		Validators []struct {
			Address string `json:"address"`
			PubKey  struct {
				Type  string `json:"type"`
				Value []byte `json:"value"`
			} `json:"pub_key"`
			Power *nonNegativeInt `json:"voting_power"`
		} `json:"validators"`
	}
	if err := decode(raw, &response); err != nil {
		return validatorPage{}, err
	}
	if err := requireFields(
		"block_height", response.Height != nil,
		"total", response.Total != nil && *response.Total <= maxValidators,
		"count", response.Count != nil && int(*response.Count) == len(response.Validators),
		"validators", len(response.Validators) > 0,
	); err != nil {
		return validatorPage{}, err
	}
	parsed := validatorPage{height: int64(*response.Height), total: int(*response.Total)}
	for i, validator := range response.Validators {
		if err := requireFields(
			"address", isAddress(validator.Address),
			"pub_key", len(validator.PubKey.Value) > 0 && (validator.PubKey.Type != keyEd25519 || addressOf(validator.PubKey.Value) == validator.Address),
			"voting_power", validator.Power != nil && *validator.Power > 0 && *validator.Power <= maxPower,
		); err != nil {
			return validatorPage{}, fmt.Errorf("validator %d: %w", i, err)
		}
		parsed.members = append(parsed.members, typedMember{
			SetMember: chain.SetMember{Address: validator.Address, PubKey: validator.PubKey.Value, Power: int64(*validator.Power)},
			keyType:   validator.PubKey.Type,
		})
	}
	return parsed, nil
}

// addressOf is the consensus address of an ed25519 key.
func addressOf(pub []byte) string {
	sum := sha256.Sum256(pub)
	return strings.ToUpper(hex.EncodeToString(sum[:addressLen]))
}

// commitSignature is one validator's vote in a commit.
type commitSignature struct {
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

// signedHeader is the response of the RPC method commit: a block's header, and the votes for that block.
type signedHeader struct {
	chainID        string
	height         int64
	round          int32
	block          blockID
	time           time.Time
	validatorsHash string
	signatures     []commitSignature
	canonical      bool              // false for the node's latest block, whose commit can still gain votes
	digest         [sha256.Size]byte // hash of the whole RPC result
}

func parseCommit(raw []byte) (signedHeader, error) {
	var response struct {
		SignedHeader struct {
			Header struct {
				ChainID        string          `json:"chain_id"`
				Height         *nonNegativeInt `json:"height"`
				Time           *time.Time      `json:"time"`
				ValidatorsHash string          `json:"validators_hash"`
			} `json:"header"`
			Commit struct {
				Height *nonNegativeInt `json:"height"`
				Round  *int32          `json:"round"`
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
	if err := decode(raw, &response); err != nil {
		return signedHeader{}, err
	}
	header, commit := response.SignedHeader.Header, response.SignedHeader.Commit
	if err := requireFields(
		"header.chain_id", header.ChainID != "" && len(header.ChainID) <= maxChainIDLength,
		"header.height", header.Height != nil && *header.Height > 0,
		"header.time", header.Time != nil,
		"header.validators_hash", len(header.ValidatorsHash) == 2*sha256.Size && isHex(header.ValidatorsHash),
		"commit.height", commit.Height != nil && header.Height != nil && *commit.Height == *header.Height,
		"commit.round", commit.Round != nil && *commit.Round >= 0,
		"commit.block_id.hash", len(commit.Block.Hash) == sha256.Size,
		"commit.block_id.parts.total", commit.Block.Parts.Total > 0,
		"commit.block_id.parts.hash", len(commit.Block.Parts.Hash) == sha256.Size,
		"commit.signatures", len(commit.Signatures) > 0 && len(commit.Signatures) <= maxValidators,
		"canonical", response.Canonical != nil,
	); err != nil {
		return signedHeader{}, err
	}
	parsed := signedHeader{
		chainID: header.ChainID, height: int64(*header.Height), time: *header.Time,
		validatorsHash: strings.ToUpper(header.ValidatorsHash), canonical: *response.Canonical,
		round: *commit.Round, block: blockID{hash: commit.Block.Hash, partsTotal: commit.Block.Parts.Total, partsHash: commit.Block.Parts.Hash},
		signatures: make([]commitSignature, 0, len(commit.Signatures)),
	}
	for i, commitSig := range commit.Signatures {
		switch {
		case commitSig.Flag == chain.VoteAbsent && commitSig.Address == "":
		case (commitSig.Flag == chain.VoteForBlock || commitSig.Flag == chain.VoteForNil) && isAddress(commitSig.Address):
		default:
			return signedHeader{}, fmt.Errorf("signature %d has block_id_flag %d and address %q",
				i, commitSig.Flag, fault.Truncate(commitSig.Address, 2*addressLen))
		}
		parsed.signatures = append(parsed.signatures, commitSignature{vote: commitSig.Flag, address: commitSig.Address,
			time: commitSig.Time, bytes: commitSig.Signature})
	}
	return parsed, nil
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
	var result struct {
		Response *struct {
			Code      *uint32         `json:"code"`
			Codespace string          `json:"codespace"`
			Log       string          `json:"log"`
			Value     []byte          `json:"value"`
			Height    *nonNegativeInt `json:"height"`
		} `json:"response"`
	}
	if err := decode(raw, &result); err != nil {
		return QueryResult{}, err
	}
	if result.Response == nil {
		return QueryResult{}, requireFields("response", false)
	}
	if err := requireFields("response.code", result.Response.Code != nil, "response.height", result.Response.Height != nil); err != nil {
		return QueryResult{}, err
	}
	return QueryResult{
		Code: *result.Response.Code, Codespace: result.Response.Codespace, Log: result.Response.Log,
		Value: result.Response.Value, Height: int64(*result.Response.Height),
	}, nil
}

func parseUnconfirmed(raw []byte) (txs [][]byte, total int64, err error) {
	var response struct {
		Total *nonNegativeInt `json:"total"`
		Txs   [][]byte        `json:"txs"`
	}
	if err := decode(raw, &response); err != nil {
		return nil, 0, err
	}
	if response.Total == nil {
		return nil, 0, requireFields("total", false)
	}
	return response.Txs, int64(*response.Total), nil
}

// CheckTxResult is the result of CheckTx. Code 0 means only that the transaction is in the node's mempool.
type CheckTxResult struct {
	Code      uint32
	Codespace string
	Log       string
	Hash      string // uppercase hex
}

func parseBroadcast(raw []byte) (CheckTxResult, error) {
	var response struct {
		Code      *uint32 `json:"code"`
		Codespace string  `json:"codespace"`
		Log       string  `json:"log"`
		Hash      string  `json:"hash"`
	}
	if err := decode(raw, &response); err != nil {
		return CheckTxResult{}, err
	}
	if err := requireFields("code", response.Code != nil, "hash", len(response.Hash) == 2*sha256.Size && isHex(response.Hash)); err != nil {
		return CheckTxResult{}, err
	}
	return CheckTxResult{Code: *response.Code, Codespace: response.Codespace, Log: response.Log, Hash: strings.ToUpper(response.Hash)}, nil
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

// execResult is the JSON form of the result of a transaction's execution in a block.
type execResult struct {
	Code      *uint32    `json:"code"`
	Codespace string     `json:"codespace"`
	Log       string     `json:"log"`
	GasWanted *gasAmount `json:"gas_wanted"`
	GasUsed   *gasAmount `json:"gas_used"`
}

func (r *execResult) toTxResult(hash string, height int64) (TxResult, error) {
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
	var response struct {
		Hash   string          `json:"hash"`
		Height *nonNegativeInt `json:"height"`
		Result *execResult     `json:"tx_result"`
	}
	if err := decode(raw, &response); err != nil {
		return TxResult{}, err
	}
	if err := requireFields("hash", len(response.Hash) == 2*sha256.Size && isHex(response.Hash), "height",
		response.Height != nil && *response.Height > 0); err != nil {
		return TxResult{}, err
	}
	return response.Result.toTxResult(strings.ToUpper(response.Hash), int64(*response.Height))
}

func parseTxSearch(raw []byte) (found []FoundTx, err error) {
	var response struct {
		Total *nonNegativeInt `json:"total_count"`
		Txs   []struct {
			Hash   string          `json:"hash"`
			Height *nonNegativeInt `json:"height"`
			Result *execResult     `json:"tx_result"`
			Tx     []byte          `json:"tx"`
		} `json:"txs"`
	}
	if err := decode(raw, &response); err != nil {
		return nil, err
	}
	if err := requireFields("total_count", response.Total != nil); err != nil {
		return nil, err
	}
	for i, tx := range response.Txs {
		if err := requireFields("height", tx.Height != nil && *tx.Height > 0, "hash", strings.EqualFold(TxHash(tx.Tx), tx.Hash)); err != nil {
			return nil, fmt.Errorf("transaction %d: %w", i, err)
		}
		result, err := tx.Result.toTxResult(strings.ToUpper(tx.Hash), int64(*tx.Height))
		if err != nil {
			return nil, fmt.Errorf("transaction %d: %w", i, err)
		}
		found = append(found, FoundTx{TxResult: result, Raw: tx.Tx})
	}
	return found, nil
}
