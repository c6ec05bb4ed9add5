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

// This file is the JSON-RPC transport: it sends one request to one node, and converts every failure to a classified
// error.

const (
	// DefaultTimeout is the deadline of one request.
	DefaultTimeout = 5 * time.Second
	// maxResponseBytes limits a response that is read into memory. Blocks and block results can be
	// larger, and are streamed: see search.go.
	maxResponseBytes = 32 << 20
	// maxQuotedLength is how much of an invalid response an error message quotes.
	maxQuotedLength = 80

	// Error codes of JSON-RPC 2.0.
	codeParseError     = -32700
	codeInvalidRequest = -32600
	codeMethodNotFound = -32601
	codeInvalidParams  = -32602
)

// Errors that callers test with errors.Is. They are always wrapped in a fault.Error.
var (
	// ErrInvalidResponse means that the response is not a valid CometBFT response.
	ErrInvalidResponse = fmt.Errorf("%w to a CometBFT RPC request", chain.ErrInvalidResponse)
	// ErrFutureHeight means that the node doesn't have the height yet.
	ErrFutureHeight = errors.New("the node has not reached that height")
	// ErrPruned means that the node never had the height, or has pruned it.
	ErrPruned = chain.ErrPruned
	// ErrNoTx means that the transaction is not in the node's index.
	ErrNoTx = errors.New("transaction not found")
	// ErrNoIndex means that the node can't look transactions up by hash.
	ErrNoIndex = errors.New("the node does not index transactions")
	// ErrNoResults means that the node discards transaction results (discard_abci_responses).
	ErrNoResults = errors.New("the node does not store block results")
	// ErrInCache means that the transaction is in the node's mempool cache. That does not show whether it is still in
	// the mempool, is in a block, or was rejected.
	ErrInCache = errors.New("the node has already seen this transaction")
	// ErrInternal means that a method has failed for any other reason. For example, abci_query fails with it if the
	// application returns an error.
	ErrInternal = errors.New("internal error")
)

// Client is a CometBFT RPC client. Each call takes the endpoint of the node to query.
type Client struct {
	http              *http.Client
	timeout           time.Duration
	thirdPartyNodes   []chain.Endpoint // nodes that third parties may operate; see WithThirdPartyNodes
	nonValidatorNodes []chain.Endpoint // the user's own nodes that are not validators, such as sentries; see WithNonValidatorNodes
	chainID           string           // if set, commits from a third-party node must belong to this chain

	sets            *cache[string, []typedMember]           // validator sets by validators_hash
	commits         *cache[commitKey, chain.Commit]         // verified commits by node and height
	commitsByDigest *cache[[sha256.Size]byte, chain.Commit] // verified commits by the hash of the RPC result
}

// Option changes a Client.
type Option func(*Client)

// WithTimeout sets the deadline of one request. The default is DefaultTimeout.
func WithTimeout(timeout time.Duration) Option { return func(c *Client) { c.timeout = timeout } }

// WithTransport sends requests through a custom transport, such as a port-forward, instead of dialing the nodes.
func WithTransport(transport http.RoundTripper) Option {
	return func(c *Client) { c.http.Transport = transport }
}

// New returns a Client.
func New(options ...Option) *Client {
	transport := proxy.Transport()
	transport.MaxIdleConnsPerHost = parallelCommits
	c := &Client{
		timeout:         DefaultTimeout,
		sets:            newCache[string, []typedMember](maxSets),
		commits:         newCache[commitKey, chain.Commit](maxCachedCommits),
		commitsByDigest: newCache[[sha256.Size]byte, chain.Commit](maxCachedCommits),
		http: &http.Client{
			Transport: transport,
			// A redirect would return another node's data.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	for _, option := range options {
		option(c)
	}
	return c
}

// ParseEndpoint parses an endpoint. It accepts the schemes http, https and tcp. CometBFT's own tools
// write tcp for http.
func ParseEndpoint(endpoint chain.Endpoint) (*url.URL, error) {
	if strings.Contains(string(endpoint), chain.PasswordPlaceholder) {
		return nil, fault.New(fault.Config, "the RPC address requires a password, but none is set").
			WithAdvice("run in the network's namespace: %s", remedy.Kubectl("create secret generic rollcall-settings --from-literal=ROLLCALL_RPC_PASSWORD=..."))
	}
	nodeURL, err := url.Parse(string(endpoint))
	if err != nil {
		// The parser's error quotes the text, which may hold a password.
		return nil, fault.New(fault.Config, "an RPC endpoint is not a valid URL").WithAdvice("use the form http://validator-0.validator:26657")
	}
	if nodeURL.Scheme == "tcp" {
		nodeURL.Scheme = "http"
	}
	if nodeURL.Scheme != "http" && nodeURL.Scheme != "https" || nodeURL.Host == "" {
		return nil, fault.New(fault.Config, "RPC endpoint %q is not an HTTP URL", endpoint.String()).
			WithAdvice("use the form http://validator-0.validator:26657")
	}
	return nodeURL, nil
}

type rpcError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    string `json:"data"`
}

func (e rpcError) text() string {
	if e.Data == "" {
		return fault.Truncate(e.Message, 400)
	}
	return fault.Truncate(e.Data, 400)
}

// call sends a request to one node, and passes a successful result to parse. An error from parse
// marks the response as invalid.
func (c *Client) call(ctx context.Context, endpoint chain.Endpoint, method string, params map[string]any, parse func([]byte) error) error {
	if strings.HasPrefix(method, "broadcast") { // never retried here: the caller must check its lock before each broadcast
		return c.callOnce(ctx, endpoint, method, params, parse)
	}
	return c.retryIfThirdParty(ctx, endpoint, ErrRateLimited, func() error {
		return c.callOnce(ctx, endpoint, method, params, parse)
	})
}

func (c *Client) callOnce(ctx context.Context, endpoint chain.Endpoint, method string, params map[string]any, parse func([]byte) error) error {
	nodeURL, err := ParseEndpoint(endpoint)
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
	body, status, err := c.post(ctx, nodeURL, method, request)
	if err != nil {
		return err
	}
	result, rpcErr, err := parseEnvelope(body)
	switch {
	case err != nil && status != http.StatusOK, status == http.StatusTooManyRequests:
		return proxy.AddBypassAdvice(statusError(endpoint, method, status, err, body), nodeURL)
	case err != nil:
		return proxy.AddBypassAdvice(invalidResponse(endpoint, method, err, body), nodeURL)
	case rpcErr != nil && rpcErr.Code == codeMethodNotFound && c.isThirdParty(endpoint): // a third-party node may block a method that another node serves
		return fault.New(fault.Transient, "%s does not serve the RPC method %s", endpoint, method)
	case rpcErr != nil:
		return classifyRPCError(endpoint, method, *rpcErr)
	}
	if err := parse(result); err != nil {
		return invalidResponse(endpoint, method, err, body)
	}
	return nil
}

// statusError returns the error for an HTTP error status without a JSON-RPC body. Such a response
// usually comes from a proxy in front of the node.
func statusError(endpoint fmt.Stringer, method string, status int, cause error, body []byte) *fault.Error {
	if status == http.StatusTooManyRequests {
		return fault.New(fault.Transient, "query %s for %s", endpoint, method).Wrap(ErrRateLimited)
	}
	if isTransientStatus(status) {
		return fault.New(fault.Transient, "query %s for %s: HTTP status %d", endpoint, method, status)
	}
	err := invalidResponse(endpoint, method, fmt.Errorf("HTTP status %d %s, %w", status, http.StatusText(status), cause), body)
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return err.WithAdvice("check the user name, password or API key in the RPC address")
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return err.WithAdvice("specify the redirect's target address; redirects are not followed")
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
func (c *Client) post(ctx context.Context, nodeURL *url.URL, method string, request []byte) (body []byte, status int, err error) {
	err = c.exchange(ctx, nodeURL, method, request, c.timeout, func(response io.Reader, statusCode int) (err error) {
		status = statusCode
		body, err = io.ReadAll(io.LimitReader(response, maxResponseBytes+1))
		return err
	})
	if err == nil && len(body) > maxResponseBytes {
		err = invalidResponse(endpointOf(nodeURL), method, fmt.Errorf("more than %d MiB", maxResponseBytes>>20), body)
	}
	return body, status, err
}

// endpointOf converts a URL to an Endpoint, which hides credentials when it is printed.
func endpointOf(nodeURL *url.URL) chain.Endpoint { return chain.Endpoint(nodeURL.String()) }

// exchange sends a request, and passes the response body to read. An error from read is treated as a connection error.
func (c *Client) exchange(
	ctx context.Context, nodeURL *url.URL, method string, request []byte, timeout time.Duration,
	read func(response io.Reader, status int) error,
) error {
	requestCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	connectionError := func(err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("query %s for %s: %w", endpointOf(nodeURL), method, context.Cause(ctx))
		}
		if requestCtx.Err() != nil && !errors.As(err, new(*fault.Error)) { // a custom transport may report a more specific cause
			return proxy.AddBypassAdvice(fault.New(fault.Transient, "query %s for %s: no response within %s", endpointOf(nodeURL), method, timeout), nodeURL)
		}
		// Unwrap a url.Error, because its message would repeat the HTTP method and the URL.
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return proxy.AddBypassAdvice(fault.New(fault.Transient, "query %s for %s", endpointOf(nodeURL), method).Wrap(err), nodeURL)
	}
	req, err := http.NewRequestWithContext(requestCtx, http.MethodPost, nodeURL.String(), bytes.NewReader(request))
	if err != nil {
		return fmt.Errorf("create %s request for %s", method, endpointOf(nodeURL)) // the error would quote the whole URL
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.http.Do(req)
	if err != nil {
		return connectionError(err)
	}
	defer resp.Body.Close()
	if err := read(resp.Body, resp.StatusCode); err != nil {
		return connectionError(err)
	}
	return nil
}

func invalidResponse(endpoint fmt.Stringer, method string, cause error, body []byte) *fault.Error {
	return fault.New(fault.Chain, "%s %w (%s): %w; the response begins with %q",
		endpoint, ErrInvalidResponse, method, cause, fault.Truncate(string(body), maxQuotedLength)).
		WithAdvice("check that the endpoint is the RPC port (usually 26657) of a CometBFT node")
}

var lowestHeightPattern = regexp.MustCompile(`is not available, lowest height is ([0-9]{1,18})`)

// classifyRPCError converts a JSON-RPC error to one of this package's errors. CometBFT uses the code
// -32603 for every failure of a method, so only the text distinguishes them.
func classifyRPCError(endpoint fmt.Stringer, method string, rpcErr rpcError) error {
	text := rpcErr.text()
	wrapSentinel := func(code fault.Code, sentinel error) error {
		return fault.New(code, "query %s for %s: %w (%s)", endpoint, method, sentinel, text)
	}
	switch {
	case strings.Contains(text, "must be less than or equal to the current blockchain height"):
		return wrapSentinel(fault.Transient, ErrFutureHeight)
	case lowestHeightPattern.MatchString(text):
		lowest, _ := strconv.ParseInt(lowestHeightPattern.FindStringSubmatch(text)[1], 10, 64)
		return wrapSentinel(fault.Chain, chain.PrunedError{Lowest: lowest})
	case strings.Contains(text, "could not find validator set for height"),
		strings.Contains(text, "could not find results for height"),
		strings.Contains(text, "could not find block"):
		return wrapSentinel(fault.Chain, ErrPruned)
	case method == "tx" && strings.Contains(text, "not found"):
		return wrapSentinel(fault.Transient, ErrNoTx)
	case strings.Contains(text, "transaction indexing is disabled"),
		strings.Contains(text, "TxIndexer.Get method is not supported"):
		return wrapSentinel(fault.Chain, ErrNoIndex)
	// The text continues with "abci responses" before CometBFT 0.38, and with "finalize block responses" from 0.38 on.
	case strings.Contains(text, "node is not persisting "):
		return wrapSentinel(fault.Chain, ErrNoResults)
	// "tx already seen" is the message of the mempool type "app", in CometBFT 0.40 and later.
	case strings.Contains(text, "tx already exists in cache"), strings.Contains(text, "tx already seen"):
		return wrapSentinel(fault.Chain, ErrInCache)
	case strings.Contains(text, "ool is full"): // matches "mempool is full" and similar texts
		return fault.New(fault.Transient, "query %s for %s: %s", endpoint, method, text)
	case strings.Contains(text, "Tx too large"):
		return fault.New(fault.Chain, "query %s for %s: %s", endpoint, method, text)
	case rpcErr.Code == codeMethodNotFound, rpcErr.Code == codeInvalidParams, rpcErr.Code == codeInvalidRequest, rpcErr.Code == codeParseError:
		return fault.New(fault.Chain, "%s rejected the RPC method %s: %s (%d)", endpoint, method, text, rpcErr.Code).
			WithAdvice("check that the endpoint is a CometBFT node that serves this method")
	}
	return fault.New(fault.Transient, "query %s for %s: %w: %s (%d)", endpoint, method, ErrInternal, text, rpcErr.Code)
}
