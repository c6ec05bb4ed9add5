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
	// maxResponse limits a response that is read into memory. Blocks and block results can be
	// larger, and are streamed: see search.go.
	maxResponse = 32 << 20
	// maxQuoted is how much of an invalid response an error message quotes.
	maxQuoted = 80

	// Error codes of JSON-RPC 2.0.
	parseError     = -32700
	invalidRequest = -32600
	methodNotFound = -32601
	invalidParams  = -32602
)

// Errors that callers test with errors.Is. They are always wrapped in a fault.Error.
var (
	// ErrInvalidResponse means that the response is not a valid CometBFT response.
	ErrInvalidResponse = fmt.Errorf("%w to a CometBFT RPC request", chain.ErrInvalidResponse)
	// ErrFutureHeight means that the node doesn't have the height yet.
	ErrFutureHeight = errors.New("the node has not reached that height")
	// ErrPruned means that the node doesn't have the height, or no longer.
	ErrPruned = chain.ErrPruned
	// ErrNoTx means that the transaction is not in the node's index.
	ErrNoTx = errors.New("transaction not found")
	// ErrNoIndex means that the node can't look transactions up by hash.
	ErrNoIndex = errors.New("the node does not index transactions")
	// ErrNoResults means that the node discards transaction results (discard_abci_responses).
	ErrNoResults = errors.New("the node does not store block results")
	// ErrInCache means that the transaction is in the node's mempool cache. It may be in the mempool,
	// in a block, or rejected.
	ErrInCache = errors.New("the node has already seen this transaction")
	// ErrInternal means that a method has failed otherwise, as abci_query does if the application returns an error.
	ErrInternal = errors.New("internal error")
)

// Client is a CometBFT RPC client. Each call takes the endpoint of the node to query.
type Client struct {
	http      *http.Client
	timeout   time.Duration
	witnesses []chain.Endpoint // nodes that third parties may operate; see Witnesses
	followers []chain.Endpoint // the network's full nodes without a validator; see Followers
	chainID   string           // if set, a witness's commits must be from this chain

	sets            *cache[string, []member]                // validator sets by validators_hash
	commits         *cache[commitKey, chain.Commit]         // verified commits by node and height
	commitsByDigest *cache[[sha256.Size]byte, chain.Commit] // verified commits by the hash of the RPC result
}

// Option changes a Client.
type Option func(*Client)

// WithTimeout sets the deadline of one request; DefaultTimeout otherwise.
func WithTimeout(d time.Duration) Option { return func(c *Client) { c.timeout = d } }

// Through sends requests through a custom transport, such as a port-forward, instead of dialing the nodes.
func Through(transport http.RoundTripper) Option {
	return func(c *Client) { c.http.Transport = transport }
}

// New returns a Client.
func New(options ...Option) *Client {
	transport := proxy.Transport()
	transport.MaxIdleConnsPerHost = parallelCommits
	c := &Client{
		timeout:         DefaultTimeout,
		sets:            newCache[string, []member](maxSets),
		commits:         newCache[commitKey, chain.Commit](maxCachedCommits),
		commitsByDigest: newCache[[sha256.Size]byte, chain.Commit](maxCachedCommits),
		http: &http.Client{
			Transport: transport,
			// A redirect would return another node's data.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	for _, o := range options {
		o(c)
	}
	return c
}

// URL parses an endpoint. It accepts the schemes http, https and tcp. CometBFT's own tools
// write tcp for http.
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
		return nil, fault.New(fault.Config, "RPC endpoint %q is not an HTTP URL", e.String()).
			Hint("use the form http://validator-0.validator:26657")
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

// call sends a request to one node, and passes a successful result to parse. An error from parse
// marks the response as invalid.
func (c *Client) call(ctx context.Context, e chain.Endpoint, method string, params map[string]any, parse func([]byte) error) error {
	if strings.HasPrefix(method, "broadcast") { // never retried here: the caller must check its lock before each broadcast
		return c.callOnce(ctx, e, method, params, parse)
	}
	return c.retryIfWitness(ctx, e, ErrRateLimited, func() error { return c.callOnce(ctx, e, method, params, parse) })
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
	result, rpcErr, err := parseEnvelope(body)
	switch {
	case err != nil && status != http.StatusOK, status == http.StatusTooManyRequests:
		return proxy.Explain(statusError(e, method, status, err, body), u)
	case err != nil:
		return proxy.Explain(invalidResponse(e, method, err, body), u)
	case rpcErr != nil && rpcErr.Code == methodNotFound && c.isWitness(e): // another node may serve it
		return fault.New(fault.Transient, "%s does not serve the RPC method %s", e, method)
	case rpcErr != nil:
		return classifyRPCError(e, method, *rpcErr)
	}
	if err := parse(result); err != nil {
		return invalidResponse(e, method, err, body)
	}
	return nil
}

// statusError returns the error for an HTTP error status without a JSON-RPC body. Such a response
// usually comes from a proxy in front of the node.
func statusError(e fmt.Stringer, method string, status int, why error, body []byte) *fault.Error {
	if status == http.StatusTooManyRequests {
		return fault.New(fault.Transient, "query %s for %s", e, method).Wrap(ErrRateLimited)
	}
	if isTransientStatus(status) {
		return fault.New(fault.Transient, "query %s for %s: HTTP status %d", e, method, status)
	}
	err := invalidResponse(e, method, fmt.Errorf("HTTP status %d %s, %w", status, http.StatusText(status), why), body)
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return err.Hint("check the user name, password or API key in the RPC address")
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return err.Hint("specify the redirect's target address; redirects are not followed")
	}
	return err
}

// isTransientStatus reports whether an HTTP status indicates a temporary failure of a server or proxy.
func isTransientStatus(status int) bool {
	switch status {
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// post sends a request, and reads the whole response.
func (c *Client) post(ctx context.Context, u *url.URL, method string, request []byte) (body []byte, status int, err error) {
	err = c.exchange(ctx, u, method, request, c.timeout, func(response io.Reader, s int) (err error) {
		status = s
		body, err = io.ReadAll(io.LimitReader(response, maxResponse+1))
		return err
	})
	if err == nil && len(body) > maxResponse {
		err = invalidResponse(address(u), method, fmt.Errorf("more than %d MiB", maxResponse>>20), body)
	}
	return body, status, err
}

// address converts a URL to an Endpoint, which hides credentials when it is printed.
func address(u *url.URL) chain.Endpoint { return chain.Endpoint(u.String()) }

// exchange sends a request, and passes the response body to read. It treats an error from read as a
// connection error.
func (c *Client) exchange(
	ctx context.Context, u *url.URL, method string, request []byte, timeout time.Duration,
	read func(response io.Reader, status int) error,
) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	fail := func(err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("query %s for %s: %w", address(u), method, context.Cause(ctx))
		}
		if limited.Err() != nil && !errors.As(err, new(*fault.Error)) { // a custom transport may report a more specific cause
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

func invalidResponse(e fmt.Stringer, method string, why error, body []byte) *fault.Error {
	return fault.New(fault.Chain, "%s %w (%s): %w; the response begins with %q",
		e, ErrInvalidResponse, method, why, fault.Clip(string(body), maxQuoted)).
		Hint("check that the endpoint is the RPC port (usually 26657) of a CometBFT node")
}

var lowestHeightPattern = regexp.MustCompile(`is not available, lowest height is ([0-9]{1,18})`)

// classifyRPCError converts a JSON-RPC error to one of this package's errors. CometBFT uses the code
// -32603 for every failure of a method, so only the text distinguishes them.
func classifyRPCError(e fmt.Stringer, method string, r rpcError) error {
	text := r.text()
	known := func(code fault.Code, sentinel error) error {
		return fault.New(code, "query %s for %s: %w (%s)", e, method, sentinel, text)
	}
	switch {
	case strings.Contains(text, "must be less than or equal to the current blockchain height"):
		return known(fault.Transient, ErrFutureHeight)
	case lowestHeightPattern.MatchString(text):
		lowest, _ := strconv.ParseInt(lowestHeightPattern.FindStringSubmatch(text)[1], 10, 64)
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
		// The second text is from the mempool of type "app", in CometBFT 0.40 and later.
	case strings.Contains(text, "tx already exists in cache"), strings.Contains(text, "tx already seen"):
		return known(fault.Chain, ErrInCache)
	case strings.Contains(text, "ool is full"): // matches "mempool is full" and similar texts
		return fault.New(fault.Transient, "query %s for %s: %s", e, method, text)
	case strings.Contains(text, "Tx too large"):
		return fault.New(fault.Chain, "query %s for %s: %s", e, method, text)
	case r.Code == methodNotFound, r.Code == invalidParams, r.Code == invalidRequest, r.Code == parseError:
		return fault.New(fault.Chain, "%s rejected the RPC method %s: %s (%d)", e, method, text, r.Code).
			Hint("check that the endpoint is a CometBFT node that serves this method")
	}
	return fault.New(fault.Transient, "query %s for %s: %w: %s (%d)", e, method, ErrInternal, text, r.Code)
}
