package pocket

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	requestTimeout   = 5 * time.Second
	maxResponseBytes = 32 << 20
	perPage          = 1000
	maxPages         = 100
	maxQuotedLength  = 120
)

// Errors that callers test with errors.Is. They are always wrapped in a fault.Error.
var (
	errInvalidResponse  = fmt.Errorf("%w to a Pocket RPC request", chain.ErrInvalidResponse)
	errNoRecord         = errors.New("no such validator")
	errAlreadyCommitted = errors.New("the transaction is already in a block")
)

// codePattern matches the code and the message in a node's error response.
var codePattern = regexp.MustCompile(`^CODE: (\d+), ERROR: (.*)$`)

// Error codes of a Pocket node.
const (
	codeInvalidSignature = 10
	codeInvalidProtobuf  = 26
	codeAlreadyCommitted = 95
)

// notUnstaking is the unstaking_height of a validator that has not unstaked.
const notUnstaking = -1

// validatorRow is a row of a node's validator table.
type validatorRow struct {
	Address         string `json:"address"`
	PublicKey       string `json:"public_key"`
	StakedAmount    string `json:"staked_amount"`
	PausedHeight    *int64 `json:"paused_height"`
	UnstakingHeight *int64 `json:"unstaking_height"`
	decodedKey      []byte
	upperAddress    string
}

// validate checks that a row is complete and consistent, and sets decodedKey and upperAddress.
func (r *validatorRow) validate() error {
	key, err := hex.DecodeString(r.PublicKey)
	if err != nil || len(key) != 32 {
		return errors.New("public_key is not 64 hex digits")
	}
	if hex.EncodeToString(addressOf(key)) != strings.ToLower(r.Address) {
		return errors.New("address does not match public_key")
	}
	if _, err := strconv.ParseUint(r.StakedAmount, 10, 63); err != nil {
		return errors.New("staked_amount is not a number")
	}
	if r.PausedHeight == nil || r.UnstakingHeight == nil {
		return errors.New("paused_height or unstaking_height is missing")
	}
	r.decodedKey, r.upperAddress = key, strings.ToUpper(r.Address)
	return nil
}

// block holds the fields of a block that the adapter uses.
type block struct {
	Header struct {
		Height    int64  `json:"height"`
		NetworkID string `json:"network_id"`
		StateHash string `json:"state_hash"`
		Timestamp string `json:"timestamp"`
		Cert      struct {
			Threshold struct {
				Signatures []struct {
					Address string `json:"address"`
				} `json:"signatures"`
			} `json:"threshold_sig"`
		} `json:"quorum_cert"`
	} `json:"block_header"`
	Transactions []struct {
		ResultCode int64 `json:"result_code"`
		Tx         struct {
			Hash string `json:"hash"`
		} `json:"tx"`
	} `json:"transactions"`
	timestamp time.Time // parsed Header.Timestamp
}

// call sends a request to a node, and stores the response in result. The type of result selects the expected response:
//   - nil: an empty response.
//   - *string: the node's version, as plain text.
//   - any other pointer: JSON.
func (a *Adapter) call(ctx context.Context, endpoint chain.Endpoint, method, path string, request, result any) error {
	base, err := comet.ParseEndpoint(endpoint)
	if err != nil {
		return err
	}
	description := fmt.Sprintf("query %s for %s", endpoint, path)
	var body io.Reader
	if request != nil {
		raw, err := json.Marshal(request)
		if err != nil {
			return fmt.Errorf("%s: %w", description, err)
		}
		body = bytes.NewReader(raw)
	}
	requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	connectionError := func(err error) error {
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", description, context.Cause(ctx))
		case requestCtx.Err() != nil:
			return fault.New(fault.Transient, "%s: no response within %s", description, requestTimeout)
		}
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return fault.New(fault.Transient, "%s: %w", description, err)
	}
	httpRequest, err := http.NewRequestWithContext(requestCtx, method, base.JoinPath(path).String(), body)
	if err != nil {
		return fmt.Errorf("%s: %w", description, err)
	}
	httpRequest.Header.Set("Content-Type", "application/json")
	response, err := a.http.Do(httpRequest)
	if err != nil {
		return connectionError(err)
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err != nil {
		return connectionError(err)
	}
	invalid := func(cause any) error {
		return fault.New(fault.Chain, "%s: the node %w: %v; the response begins with %q",
			description, errInvalidResponse, cause, fault.Truncate(string(raw), maxQuotedLength)).
			WithAdvice("check that the endpoint is the RPC port (usually 50832) of a Pocket node")
	}
	if len(raw) > maxResponseBytes {
		return invalid("response too large")
	}
	if response.StatusCode != http.StatusOK {
		return classifyError(description, response.StatusCode, strings.TrimSpace(string(raw)))
	}
	switch version := result.(type) {
	case nil: // a broadcast, which has an empty response
		if len(bytes.TrimSpace(raw)) != 0 {
			return invalid("expected an empty response")
		}
	case *string:
		*version = strings.TrimSpace(string(raw))
		if *version == "" || len(*version) > maxQuotedLength || strings.ContainsAny(*version, "<>{}") {
			return invalid("expected a version")
		}
	default:
		if err := json.Unmarshal(raw, result); err != nil {
			return invalid("unexpected or malformed JSON")
		}
	}
	return nil
}

// classifyError converts a node's error response to an error. The texts and codes were recorded from a real node.
func classifyError(description string, status int, text string) error {
	if text == "no rows in result set" {
		return fault.New(fault.Chain, "%s: %w", description, errNoRecord)
	}
	if match := codePattern.FindStringSubmatch(text); match != nil {
		switch code, _ := strconv.Atoi(match[1]); code {
		case codeAlreadyCommitted:
			return fault.New(fault.Chain, "%s: %w", description, errAlreadyCommitted)
		case codeInvalidSignature:
			return fault.New(fault.Chain, "%s: %s (code %d)", description, match[2], code).
				WithAdvice("check that the key belongs to this network's validator")
		case codeInvalidProtobuf:
			return fault.New(fault.Chain, "%s: %s (code %d)", description, match[2], code).
				WithAdvice("this version of Rollcall may be incompatible with this version of Pocket")
		default:
			return fault.New(fault.Chain, "%s: %s (code %d)", description, fault.Truncate(match[2], maxQuotedLength), code)
		}
	}
	if status == http.StatusBadRequest {
		return fault.New(fault.Chain, "%s: HTTP status %d: %s", description, status, fault.Truncate(text, maxQuotedLength))
	}
	return fault.New(fault.Transient, "%s: HTTP status %d: %s", description, status, fault.Truncate(text, maxQuotedLength))
}

func (a *Adapter) queryHeight(ctx context.Context, endpoint chain.Endpoint) (int64, error) {
	var response struct {
		Height *int64 `json:"height"`
	}
	if err := a.call(ctx, endpoint, http.MethodGet, "/v1/query/height", nil, &response); err != nil {
		return 0, err
	}
	if response.Height == nil || *response.Height < 0 {
		return 0, a.invalidResponse(endpoint, "/v1/query/height", "no height")
	}
	return *response.Height, nil
}

func (a *Adapter) invalidResponse(endpoint chain.Endpoint, path string, cause any) error {
	return fault.New(fault.Chain, "query %s for %s: the node %w: %v", endpoint, path, errInvalidResponse, cause)
}

func (a *Adapter) queryBlock(ctx context.Context, endpoint chain.Endpoint, height int64) (result block, err error) {
	const path = "/v1/query/block"
	if err := a.call(ctx, endpoint, http.MethodPost, path, map[string]int64{"height": height}, &result); err != nil {
		return result, err
	}
	if result.Header.Height != height {
		return result, a.invalidResponse(endpoint, path, fmt.Sprintf("requested height %d, got %d", height, result.Header.Height))
	}
	// The node formats the timestamp with time.Time.String, which may append a monotonic clock reading.
	text, _, _ := strings.Cut(result.Header.Timestamp, " m=")
	if result.timestamp, err = time.Parse("2006-01-02 15:04:05.999999999 -0700 MST", text); err != nil {
		return result, a.invalidResponse(endpoint, path, "no timestamp")
	}
	return result, nil
}

// queryValidator returns the row of an address; errNoRecord if there is none.
func (a *Adapter) queryValidator(ctx context.Context, endpoint chain.Endpoint, address string) (row validatorRow, err error) {
	const path = "/v1/query/validator"
	request := map[string]any{"height": 0, "address": strings.ToLower(address)}
	if err := a.call(ctx, endpoint, http.MethodPost, path, request, &row); err != nil {
		return row, err
	}
	if err := row.validate(); err != nil {
		return row, a.invalidResponse(endpoint, path, err)
	}
	if !strings.EqualFold(row.Address, address) {
		return row, a.invalidResponse(endpoint, path, "the returned validator has a different address")
	}
	return row, nil
}

// queryValidators returns the whole validator table, as it was after the block at height.
func (a *Adapter) queryValidators(ctx context.Context, endpoint chain.Endpoint, height int64) (rows []validatorRow, err error) {
	const path = "/v1/query/validators"
	for page := 1; page <= maxPages; page++ {
		var response struct {
			Pages *int64         `json:"total_pages"`
			Total *int64         `json:"total_validators"`
			Rows  []validatorRow `json:"validators"`
		}
		request := map[string]int64{"height": height, "page": int64(page), "per_page": perPage}
		if err := a.call(ctx, endpoint, http.MethodPost, path, request, &response); err != nil {
			return nil, err
		}
		if response.Pages == nil || response.Total == nil {
			return nil, a.invalidResponse(endpoint, path, "no totals")
		}
		for i := range response.Rows {
			if err := response.Rows[i].validate(); err != nil {
				return nil, a.invalidResponse(endpoint, path, err)
			}
		}
		rows = append(rows, response.Rows...)
		if int64(page) >= *response.Pages {
			if int64(len(rows)) != *response.Total {
				return nil, a.invalidResponse(endpoint, path, fmt.Sprintf("got %d validators, but the total is %d", len(rows), *response.Total))
			}
			return rows, nil
		}
	}
	return nil, a.invalidResponse(endpoint, path, "too many pages")
}

func (a *Adapter) queryBalance(ctx context.Context, endpoint chain.Endpoint, address string) (uint64, error) {
	const path = "/v1/query/balance"
	var response struct {
		Balance *uint64 `json:"balance"`
	}
	if err := a.call(ctx, endpoint, http.MethodPost, path, map[string]any{"height": 0, "address": strings.ToLower(address)}, &response); err != nil {
		return 0, err
	}
	if response.Balance == nil {
		return 0, a.invalidResponse(endpoint, path, "no balance")
	}
	return *response.Balance, nil
}

func (a *Adapter) queryParam(ctx context.Context, endpoint chain.Endpoint, name string) (uint64, error) {
	const path = "/v1/query/param"
	var response struct {
		Name  string `json:"parameter_name"`
		Value string `json:"parameter_value"`
	}
	if err := a.call(ctx, endpoint, http.MethodPost, path, map[string]any{"height": 0, "param_name": name}, &response); err != nil {
		return 0, err
	}
	value, err := strconv.ParseUint(response.Value, 10, 63)
	if err != nil || response.Name != name {
		return 0, a.invalidResponse(endpoint, path, "no number for "+name)
	}
	return value, nil
}
