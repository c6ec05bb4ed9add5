package comet

import (
	"bytes"
	"context"
	"crypto/sha256"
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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/proxy"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// DefaultTimeout is the deadline of one request.
	DefaultTimeout = 5 * time.Second
	// maxAnswer bounds an answer that is held whole. Blocks and their results, which
	// can be larger, are read piece by piece: see search.go.
	maxAnswer = 32 << 20
	// quoted is how much of an answer that makes no sense an error shows.
	quoted = 80
	// methodNotFound is an error code of JSON-RPC.
	methodNotFound = -32601
)

// Errors that callers decide on. They are always wrapped in a fault.Error.
var (
	// ErrInvalidResponse means that the answer isn't one of CometBFT's.
	ErrInvalidResponse = fmt.Errorf("%w to a CometBFT RPC request", chain.ErrInvalidResponse)
	// ErrFutureHeight means that the node doesn't have the height yet.
	ErrFutureHeight = errors.New("the node has not reached that height")
	// ErrPruned means that the node doesn't have the height, or no longer.
	ErrPruned = chain.ErrPruned
	// ErrNoTx means that no block the node has indexed holds the transaction.
	ErrNoTx = errors.New("transaction not found")
	// ErrNoIndex means that the node can't look transactions up by hash.
	ErrNoIndex = errors.New("the node does not index transactions")
	// ErrNoResults means that the node doesn't keep what came of a block's transactions.
	ErrNoResults = errors.New("the node does not store block results")
	// ErrInCache means that the node has seen exactly this transaction lately:
	// it waits in the mempool, or is in a block, or was refused.
	ErrInCache = errors.New("the node has already seen this transaction")
	// ErrInternal means that a method has failed otherwise, as abci_query does if the application returns an error.
	ErrInternal = errors.New("internal error")
)

// Client speaks to any number of nodes.
type Client struct {
	http    *http.Client
	timeout time.Duration
	// witnesses are as in Witnesses. chainID, if set, is the only chain whose commits they may return.
	witnesses []chain.Endpoint
	followers []chain.Endpoint
	chainID   string
	sets      *cache[string, []member]                // by their Merkle root, which no two sets share
	commits   *cache[commitOf, chain.Commit]          // canonical ones, as their node told them
	proven    *cache[[sha256.Size]byte, chain.Commit] // the same by the hash of the whole answer
}

// Option changes a Client.
type Option func(*Client)

// WithTimeout sets the deadline of one request; DefaultTimeout otherwise.
func WithTimeout(d time.Duration) Option { return func(c *Client) { c.timeout = d } }

// Through makes requests go another way than straight to a node's address.
func Through(way http.RoundTripper) Option { return func(c *Client) { c.http.Transport = way } }

// New returns a Client.
func New(options ...Option) *Client {
	transport := proxy.Transport()
	transport.MaxIdleConnsPerHost = parallelCommits
	c := &Client{
		timeout: DefaultTimeout,
		sets:    newCache[string, []member](maxSets),
		commits: newCache[commitOf, chain.Commit](maxCachedCommits),
		proven:  newCache[[sha256.Size]byte, chain.Commit](maxCachedCommits),
		http: &http.Client{
			Transport: transport,
			// A redirect can only lead away from the node that was asked.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	for _, o := range options {
		o(c)
	}
	return c
}

// URL returns the endpoint's address for requests. It takes http, https, and
// tcp, which is how CometBFT's own tools write it.
func URL(e chain.Endpoint) (*url.URL, error) {
	if strings.Contains(string(e), chain.Password) {
		return nil, fault.New(fault.Config, "the RPC address requires a password, but none is set").
			Hint("run in the network's namespace: %s", remedy.Kubectl("create secret generic rollcall-settings --from-literal=ROLLCALL_RPC_PASSWORD=..."))
	}
	u, err := url.Parse(string(e))
	if err != nil {
		// The parser's error quotes the text, which may hold a password.
		return nil, fault.New(fault.Config, "an RPC endpoint is not a valid URL").Hint("use the form http://validator-0.validator:26657")
	}
	if u.Scheme == "tcp" {
		u.Scheme = "http"
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fault.New(fault.Config, "RPC endpoint %q is not an HTTP URL", e.String()).Hint("use the form http://validator-0.validator:26657")
	}
	return u, nil
}

type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    string `json:"data"`
}

func (e rpcError) text() string {
	if e.Data == "" {
		return fault.Clip(e.Message, 400)
	}
	return fault.Clip(e.Data, 400)
}

// call asks one node and hands a successful result to parse, whose error means
// that the result makes no sense.
func (c *Client) call(ctx context.Context, e chain.Endpoint, method string, params map[string]any, parse func([]byte) error) error {
	if strings.HasPrefix(method, "broadcast") { // the lock is checked before each broadcast
		return c.callOnce(ctx, e, method, params, parse)
	}
	return c.retrying(ctx, e, ErrRateLimited, func() error { return c.callOnce(ctx, e, method, params, parse) })
}

func (c *Client) callOnce(ctx context.Context, e chain.Endpoint, method string, params map[string]any, parse func([]byte) error) error {
	u, err := URL(e)
	if err != nil {
		return err
	}
	if params == nil {
		params = map[string]any{}
	}
	request, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
	if err != nil {
		return fmt.Errorf("encode %s request: %w", method, err)
	}
	body, status, err := c.post(ctx, u, method, request)
	if err != nil {
		return err
	}
	result, refusal, err := parseEnvelope(body)
	switch {
	case err != nil && status != http.StatusOK, status == http.StatusTooManyRequests:
		return proxy.Explain(statusError(e, method, status, err, body), u)
	case err != nil:
		return proxy.Explain(garbage(e, method, err, body), u)
	case refusal != nil && refusal.Code == methodNotFound && c.isWitness(e): // another node may serve it
		return fault.New(fault.Transient, "%s does not serve the RPC method %s", e, method)
	case refusal != nil:
		return refused(e, method, *refusal)
	}
	if err := parse(result); err != nil {
		return garbage(e, method, err, body)
	}
	return nil
}

// statusError is the error of an answer that isn't a node's and has an HTTP status that
// tells why: mostly it is of a proxy in front of the node.
func statusError(e fmt.Stringer, method string, status int, why error, body []byte) *fault.Error {
	if status == http.StatusTooManyRequests {
		return fault.New(fault.Transient, "query %s for %s", e, method).Wrap(ErrRateLimited)
	}
	if passing(status) {
		return fault.New(fault.Transient, "query %s for %s: HTTP status %d", e, method, status)
	}
	err := garbage(e, method, fmt.Errorf("HTTP status %d %s, %w", status, http.StatusText(status), why), body)
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return err.Hint("check the user name, password or API key in the RPC address")
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return err.Hint("specify the redirect's target address; redirects are not followed")
	}
	return err
}

// passing reports whether an HTTP status tells of a proxy's trouble, which may pass.
func passing(status int) bool {
	switch status {
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// post returns a whole answer.
func (c *Client) post(ctx context.Context, u *url.URL, method string, request []byte) (body []byte, status int, err error) {
	err = c.exchange(ctx, u, method, request, c.timeout, func(answer io.Reader, s int) (err error) {
		status = s
		body, err = io.ReadAll(io.LimitReader(answer, maxAnswer+1))
		return err
	})
	if err == nil && len(body) > maxAnswer {
		err = garbage(address(u), method, fmt.Errorf("more than %d MiB", maxAnswer>>20), body)
	}
	return body, status, err
}

// address is the text of an endpoint that was parsed.
func address(u *url.URL) chain.Endpoint { return chain.Endpoint(u.String()) }

// exchange sends a request and hands the answer to read, whose errors are those of the
// connection.
func (c *Client) exchange(ctx context.Context, u *url.URL, method string, request []byte, timeout time.Duration, read func(answer io.Reader, status int) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	fail := func(err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("query %s for %s: %w", address(u), method, context.Cause(ctx))
		}
		if limited.Err() != nil && !errors.As(err, new(*fault.Error)) { // a route may know the cause
			return proxy.Explain(fault.New(fault.Transient, "query %s for %s: no response within %s", address(u), method, timeout), u)
		}
		// url.Error repeats method and URL.
		var wrapped *url.Error
		if errors.As(err, &wrapped) {
			err = wrapped.Err
		}
		return proxy.Explain(fault.New(fault.Transient, "query %s for %s", address(u), method).Wrap(err), u)
	}
	req, err := http.NewRequestWithContext(limited, http.MethodPost, u.String(), bytes.NewReader(request))
	if err != nil {
		return fmt.Errorf("create %s request for %s", method, address(u)) // the error would quote the whole URL
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.http.Do(req)
	if err != nil {
		return fail(err)
	}
	defer resp.Body.Close()
	if err := read(resp.Body, resp.StatusCode); err != nil {
		return fail(err)
	}
	return nil
}

func garbage(e fmt.Stringer, method string, why error, body []byte) *fault.Error {
	return fault.New(fault.Chain, "%s %w (%s): %w; the response begins with %q", e, ErrInvalidResponse, method, why, fault.Clip(string(body), quoted)).
		Hint("check that the endpoint is the RPC port (usually 26657) of a CometBFT node")
}

var lowestForm = regexp.MustCompile(`is not available, lowest height is ([0-9]{1,18})`)

// refused gives a node's error object its meaning. CometBFT has one code for
// everything (-32603), so it is known by its text.
func refused(e fmt.Stringer, method string, r rpcError) error {
	text := r.text()
	known := func(code fault.Code, sentinel error) error {
		return fault.New(code, "query %s for %s: %w (%s)", e, method, sentinel, text)
	}
	switch {
	case strings.Contains(text, "must be less than or equal to the current blockchain height"):
		return known(fault.Transient, ErrFutureHeight)
	case lowestForm.MatchString(text):
		lowest, _ := strconv.ParseInt(lowestForm.FindStringSubmatch(text)[1], 10, 64)
		return known(fault.Chain, chain.Pruned{Lowest: lowest})
	case strings.Contains(text, "could not find validator set for height"),
		strings.Contains(text, "could not find results for height"),
		strings.Contains(text, "could not find block"):
		return known(fault.Chain, ErrPruned)
	case method == "tx" && strings.Contains(text, "not found"):
		return known(fault.Transient, ErrNoTx)
	case strings.Contains(text, "transaction indexing is disabled"),
		strings.Contains(text, "TxIndexer.Get method is not supported"):
		return known(fault.Chain, ErrNoIndex)
	// "abci responses" before CometBFT 0.38, "finalize block responses" since.
	case strings.Contains(text, "node is not persisting "):
		return known(fault.Chain, ErrNoResults)
	// The second is what the mempool of type "app" says, from CometBFT 0.40 on.
	case strings.Contains(text, "tx already exists in cache"), strings.Contains(text, "tx already seen"):
		return known(fault.Chain, ErrInCache)
	case strings.Contains(text, "ool is full"):
		return fault.New(fault.Transient, "query %s for %s: %s", e, method, text)
	case strings.Contains(text, "Tx too large"):
		return fault.New(fault.Chain, "query %s for %s: %s", e, method, text)
	case r.Code == methodNotFound || r.Code == -32602 || r.Code == -32600 || r.Code == -32700:
		return fault.New(fault.Chain, "%s rejected the RPC method %s: %s (%d)", e, method, text, r.Code).
			Hint("check that the endpoint is a CometBFT node that serves this method")
	}
	return fault.New(fault.Transient, "query %s for %s: %w: %s (%d)", e, method, ErrInternal, text, r.Code)
}
