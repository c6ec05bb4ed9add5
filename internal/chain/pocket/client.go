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
	requestTimeout = 5 * time.Second
	maxResponse    = 32 << 20
	perPage        = 1000
	maxPages       = 100
	maxQuoted      = 120
)

// Errors that callers test with errors.Is. They are always wrapped in a fault.Error.
var (
	errInvalidResponse = fmt.Errorf("%w to a Pocket RPC request", chain.ErrInvalidResponse)
	errNoRecord        = errors.New("no such validator")
	errCommitted       = errors.New("the transaction is already in a block")
)

// codePattern matches the code and the message in a node's error response.
var codePattern = regexp.MustCompile(`^CODE: (\d+), ERROR: (.*)$`)

const (
	codeSignature = 10
	codeProtobuf  = 26
	codeCommitted = 95
)

// notUnstaking is the unstaking_height of a validator that has not unstaked.
const notUnstaking = -1

// record is a row of a node's validator table.
type record struct {
	Address      string `json:"address"`
	PublicKey    string `json:"public_key"`
	Staked       string `json:"staked_amount"`
	PausedAt     *int64 `json:"paused_height"`
	UnstakingAt  *int64 `json:"unstaking_height"`
	decodedKey   []byte
	upperAddress string
}

// check validates a row, and fills decodedKey and upperAddress.
func (r *record) check() error {
	key, err := hex.DecodeString(r.PublicKey)
	if err != nil || len(key) != 32 {
		return errors.New("public_key is not 64 hex digits")
	}
	if hex.EncodeToString(address(key)) != strings.ToLower(r.Address) {
		return errors.New("address does not match public_key")
	}
	if _, err := strconv.ParseUint(r.Staked, 10, 63); err != nil {
		return errors.New("staked_amount is not a number")
	}
	if r.PausedAt == nil || r.UnstakingAt == nil {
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
	at time.Time // parsed Header.Timestamp
}

// call sends a request to a node, and decodes the response. into is nil for an empty response, and a *string for the version.
func (a *Adapter) call(ctx context.Context, e chain.Endpoint, method, path string, request, into any) error {
	base, err := comet.URL(e)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("query %s for %s", e, path)
	var body io.Reader
	if request != nil {
		raw, err := json.Marshal(request)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		body = bytes.NewReader(raw)
	}
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	fail := func(err error) error {
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", what, context.Cause(ctx))
		case bounded.Err() != nil:
			return fault.New(fault.Transient, "%s: no response within %s", what, requestTimeout)
		}
		var wrapped *url.Error
		if errors.As(err, &wrapped) {
			err = wrapped.Err
		}
		return fault.New(fault.Transient, "%s: %w", what, err)
	}
	r, err := http.NewRequestWithContext(bounded, method, base.JoinPath(path).String(), body)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := a.http.Do(r)
	if err != nil {
		return fail(err)
	}
	defer answer.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(answer.Body, maxResponse+1))
	if err != nil {
		return fail(err)
	}
	invalid := func(why any) error {
		return fault.New(fault.Chain, "%s: the node %w: %v; the response begins with %q",
			what, errInvalidResponse, why, fault.Clip(string(raw), maxQuoted)).
			Hint("check that the endpoint is the RPC port (usually 50832) of a Pocket node")
	}
	if len(raw) > maxResponse {
		return invalid("response too large")
	}
	if answer.StatusCode != http.StatusOK {
		return classifyError(what, answer.StatusCode, strings.TrimSpace(string(raw)))
	}
	switch to := into.(type) {
	case nil: // a broadcast, which has an empty answer
		if len(bytes.TrimSpace(raw)) != 0 {
			return invalid("expected an empty response")
		}
	case *string:
		*to = strings.TrimSpace(string(raw))
		if *to == "" || len(*to) > maxQuoted || strings.ContainsAny(*to, "<>{}") {
			return invalid("expected a version")
		}
	default:
		if err := json.Unmarshal(raw, into); err != nil {
			return invalid("unexpected or malformed JSON")
		}
	}
	return nil
}

// classifyError converts a node's error response to an error. The texts and codes were recorded from a real node.
func classifyError(what string, status int, text string) error {
	if text == "no rows in result set" {
		return fault.New(fault.Chain, "%s: %w", what, errNoRecord)
	}
	if m := codePattern.FindStringSubmatch(text); m != nil {
		switch code, _ := strconv.Atoi(m[1]); code {
		case codeCommitted:
			return fault.New(fault.Chain, "%s: %w", what, errCommitted)
		case codeSignature:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, m[2], code).
				Hint("check that the key belongs to this network's validator")
		case codeProtobuf:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, m[2], code).
				Hint("this version of Rollcall may be incompatible with this version of Pocket")
		default:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, fault.Clip(m[2], maxQuoted), code)
		}
	}
	if status == http.StatusBadRequest {
		return fault.New(fault.Chain, "%s: HTTP status %d: %s", what, status, fault.Clip(text, maxQuoted))
	}
	return fault.New(fault.Transient, "%s: HTTP status %d: %s", what, status, fault.Clip(text, maxQuoted))
}

func (a *Adapter) height(ctx context.Context, e chain.Endpoint) (int64, error) {
	var h struct {
		Height *int64 `json:"height"`
	}
	if err := a.call(ctx, e, http.MethodGet, "/v1/query/height", nil, &h); err != nil {
		return 0, err
	}
	if h.Height == nil || *h.Height < 0 {
		return 0, a.invalidResponse(e, "/v1/query/height", "no height")
	}
	return *h.Height, nil
}

func (a *Adapter) invalidResponse(e chain.Endpoint, path string, why any) error {
	return fault.New(fault.Chain, "query %s for %s: the node %w: %v", e, path, errInvalidResponse, why)
}

func (a *Adapter) block(ctx context.Context, e chain.Endpoint, height int64) (b block, err error) {
	const path = "/v1/query/block"
	if err := a.call(ctx, e, http.MethodPost, path, map[string]int64{"height": height}, &b); err != nil {
		return b, err
	}
	if b.Header.Height != height {
		return b, a.invalidResponse(e, path, fmt.Sprintf("requested height %d, got %d", height, b.Header.Height))
	}
	// The node formats the timestamp with time.Time.String, which may append a monotonic clock reading.
	text, _, _ := strings.Cut(b.Header.Timestamp, " m=")
	if b.at, err = time.Parse("2006-01-02 15:04:05.999999999 -0700 MST", text); err != nil {
		return b, a.invalidResponse(e, path, "no timestamp")
	}
	return b, nil
}

// validator returns the row of an address; errNoRecord if there is none.
func (a *Adapter) validator(ctx context.Context, e chain.Endpoint, address string) (r record, err error) {
	const path = "/v1/query/validator"
	request := map[string]any{"height": 0, "address": strings.ToLower(address)}
	if err := a.call(ctx, e, http.MethodPost, path, request, &r); err != nil {
		return r, err
	}
	if err := r.check(); err != nil {
		return r, a.invalidResponse(e, path, err)
	}
	if !strings.EqualFold(r.Address, address) {
		return r, a.invalidResponse(e, path, "the returned validator has a different address")
	}
	return r, nil
}

// validators returns all rows as they were after the block of height.
func (a *Adapter) validators(ctx context.Context, e chain.Endpoint, height int64) (rows []record, err error) {
	const path = "/v1/query/validators"
	for page := 1; page <= maxPages; page++ {
		var p struct {
			Pages *int64   `json:"total_pages"`
			Total *int64   `json:"total_validators"`
			Rows  []record `json:"validators"`
		}
		request := map[string]int64{"height": height, "page": int64(page), "per_page": perPage}
		if err := a.call(ctx, e, http.MethodPost, path, request, &p); err != nil {
			return nil, err
		}
		if p.Pages == nil || p.Total == nil {
			return nil, a.invalidResponse(e, path, "no totals")
		}
		for i := range p.Rows {
			if err := p.Rows[i].check(); err != nil {
				return nil, a.invalidResponse(e, path, err)
			}
		}
		rows = append(rows, p.Rows...)
		if int64(page) >= *p.Pages {
			if int64(len(rows)) != *p.Total {
				return nil, a.invalidResponse(e, path, fmt.Sprintf("got %d validators, but the total is %d", len(rows), *p.Total))
			}
			return rows, nil
		}
	}
	return nil, a.invalidResponse(e, path, "too many pages")
}

func (a *Adapter) balance(ctx context.Context, e chain.Endpoint, address string) (uint64, error) {
	const path = "/v1/query/balance"
	var b struct {
		Balance *uint64 `json:"balance"`
	}
	if err := a.call(ctx, e, http.MethodPost, path, map[string]any{"height": 0, "address": strings.ToLower(address)}, &b); err != nil {
		return 0, err
	}
	if b.Balance == nil {
		return 0, a.invalidResponse(e, path, "no balance")
	}
	return *b.Balance, nil
}

func (a *Adapter) param(ctx context.Context, e chain.Endpoint, name string) (uint64, error) {
	const path = "/v1/query/param"
	var p struct {
		Name  string `json:"parameter_name"`
		Value string `json:"parameter_value"`
	}
	if err := a.call(ctx, e, http.MethodPost, path, map[string]any{"height": 0, "param_name": name}, &p); err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(p.Value, 10, 63)
	if err != nil || p.Name != name {
		return 0, a.invalidResponse(e, path, "no number for "+name)
	}
	return n, nil
}
