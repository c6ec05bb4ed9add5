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
	maxAnswer      = 32 << 20
	perPage        = 1000
	maxPages       = 100
	quoted         = 120
)

// Errors that callers decide on, always wrapped in a fault.Error.
var (
	errGarbage   = fmt.Errorf("%w to a Pocket RPC request", chain.ErrInvalidResponse)
	errNoRecord  = errors.New("no such validator")
	errCommitted = errors.New("the transaction is already in a block")
)

// The texts of a node's refusals, by code.
var codeForm = regexp.MustCompile(`^CODE: (\d+), ERROR: (.*)$`)

const (
	codeSignature = 10
	codeProtobuf  = 26
	codeCommitted = 95
)

// record is a row of the validators' table.
type record struct {
	Address      string `json:"address"`
	PublicKey    string `json:"public_key"`
	Staked       string `json:"staked_amount"`
	PausedAt     *int64 `json:"paused_height"`
	UnstakingAt  *int64 `json:"unstaking_height"`
	decodedKey   []byte
	upperAddress string
}

// check reads what belongs together in a row.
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

// block is what is read of a block.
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
	at time.Time
}

// call asks a node. A refusal by the application is an error that says so.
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
	raw, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if err != nil {
		return fail(err)
	}
	garbage := func(why any) error {
		return fault.New(fault.Chain, "%s: the node %w: %v; the response begins with %q", what, errGarbage, why, fault.Clip(string(raw), quoted)).
			Hint("check that the endpoint is the RPC port (usually 50832) of a Pocket node")
	}
	if len(raw) > maxAnswer {
		return garbage("response too large")
	}
	if answer.StatusCode != http.StatusOK {
		return refused(what, answer.StatusCode, strings.TrimSpace(string(raw)))
	}
	switch to := into.(type) {
	case nil: // a broadcast, which has an empty answer
		if len(bytes.TrimSpace(raw)) != 0 {
			return garbage("expected an empty response")
		}
	case *string:
		if *to = strings.TrimSpace(string(raw)); *to == "" || len(*to) > quoted || strings.ContainsAny(*to, "<>{}") {
			return garbage("expected a version")
		}
	default:
		if err := json.Unmarshal(raw, into); err != nil {
			return garbage("unexpected or malformed JSON")
		}
	}
	return nil
}

// refused gives a node's status and text their meaning, as they were recorded.
func refused(what string, status int, text string) error {
	if text == "no rows in result set" {
		return fault.New(fault.Chain, "%s: %w", what, errNoRecord)
	}
	if m := codeForm.FindStringSubmatch(text); m != nil {
		switch code, _ := strconv.Atoi(m[1]); code {
		case codeCommitted:
			return fault.New(fault.Chain, "%s: %w", what, errCommitted)
		case codeSignature:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, m[2], code).Hint("check that the key belongs to this network's validator")
		case codeProtobuf:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, m[2], code).
				Hint("this version of Rollcall may be incompatible with this version of Pocket")
		default:
			return fault.New(fault.Chain, "%s: %s (code %d)", what, fault.Clip(m[2], quoted), code)
		}
	}
	if status == http.StatusBadRequest {
		return fault.New(fault.Chain, "%s: HTTP status %d: %s", what, status, fault.Clip(text, quoted))
	}
	return fault.New(fault.Transient, "%s: HTTP status %d: %s", what, status, fault.Clip(text, quoted))
}

func (a *Adapter) height(ctx context.Context, e chain.Endpoint) (int64, error) {
	var h struct {
		Height *int64 `json:"height"`
	}
	if err := a.call(ctx, e, http.MethodGet, "/v1/query/height", nil, &h); err != nil {
		return 0, err
	}
	if h.Height == nil || *h.Height < 0 {
		return 0, a.nonsense(e, "/v1/query/height", "no height")
	}
	return *h.Height, nil
}

func (a *Adapter) nonsense(e chain.Endpoint, path string, why any) error {
	return fault.New(fault.Chain, "query %s for %s: the node %w: %v", e, path, errGarbage, why)
}

func (a *Adapter) block(ctx context.Context, e chain.Endpoint, height int64) (b block, err error) {
	const path = "/v1/query/block"
	if err := a.call(ctx, e, http.MethodPost, path, map[string]int64{"height": height}, &b); err != nil {
		return b, err
	}
	if b.Header.Height != height {
		return b, a.nonsense(e, path, fmt.Sprintf("requested height %d, got %d", height, b.Header.Height))
	}
	// Go's own form of a time, with or without a monotonic reading.
	text, _, _ := strings.Cut(b.Header.Timestamp, " m=")
	if b.at, err = time.Parse("2006-01-02 15:04:05.999999999 -0700 MST", text); err != nil {
		return b, a.nonsense(e, path, "no timestamp")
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
		return r, a.nonsense(e, path, err)
	}
	if !strings.EqualFold(r.Address, address) {
		return r, a.nonsense(e, path, "the returned validator has a different address")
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
		if err := a.call(ctx, e, http.MethodPost, path, map[string]int64{"height": height, "page": int64(page), "per_page": perPage}, &p); err != nil {
			return nil, err
		}
		if p.Pages == nil || p.Total == nil {
			return nil, a.nonsense(e, path, "no totals")
		}
		for i := range p.Rows {
			if err := p.Rows[i].check(); err != nil {
				return nil, a.nonsense(e, path, err)
			}
		}
		rows = append(rows, p.Rows...)
		if int64(page) >= *p.Pages {
			if int64(len(rows)) != *p.Total {
				return nil, a.nonsense(e, path, fmt.Sprintf("got %d validators, but the total is %d", len(rows), *p.Total))
			}
			return rows, nil
		}
	}
	return nil, a.nonsense(e, path, "too many pages")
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
		return 0, a.nonsense(e, path, "no balance")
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
		return 0, a.nonsense(e, path, "no number for "+name)
	}
	return n, nil
}
