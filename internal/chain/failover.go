package chain

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file has the helpers for querying a chain through several nodes: the fallback from node to node, the errors of
// that fallback, and the printing of an endpoint without its credentials.

// PasswordPlaceholder marks the place of the password in an endpoint's URL, if the URL needs a password and none is
// configured.
const PasswordPlaceholder = "{password}"

// String returns the endpoint without credentials, for messages. RPC providers put API keys into the
// path, the query or the user name, so all of them are hidden. "/..." replaces whatever follows the host.
func (e Endpoint) String() string {
	parsed, err := url.Parse(string(e))
	if err != nil {
		return "the node" // text that does not parse may still contain a password
	}
	hasHiddenSuffix := strings.Trim(parsed.EscapedPath(), "/") != "" || parsed.RawQuery != "" || parsed.Fragment != ""
	if hasHiddenSuffix {
		parsed.Path, parsed.RawPath, parsed.RawQuery, parsed.Fragment, parsed.RawFragment = "", "", "", "", ""
	}
	if parsed.Opaque != "" { // host:port without a scheme
		if strings.Contains(parsed.Opaque, "@") {
			return "the node"
		}
		parsed.Opaque, _, hasHiddenSuffix = strings.Cut(parsed.Opaque, "/")
	}
	if parsed.User != nil {
		if _, hasPassword := parsed.User.Password(); !hasPassword {
			parsed.User = url.User("xxxxx")
		}
	}
	text := parsed.Redacted()
	if hasHiddenSuffix {
		text += "/..."
	}
	return text
}

// ErrInvalidResponse means that a response is invalid. Its text completes a sentence that starts with the name of the
// node or command: "validator-0 returned an invalid response".
var ErrInvalidResponse = errors.New("returned an invalid response")

// IsRetryable reports whether a failed request may succeed on another node, or later on the same node.
func IsRetryable(err error) bool {
	return fault.HasCode(err, fault.Transient) || errors.Is(err, ErrInvalidResponse) || errors.Is(err, ErrPruned)
}

// TryNodes calls query for each node in order, until a call succeeds or fails with an error for which IsRetryable is
// false. It skips nodes that are catching up. query must be safe to repeat.
func TryNodes(ctx context.Context, nodes Nodes, query func(endpoint Endpoint, node Node) error) error {
	var failures []error
	for _, endpoint := range nodes.Endpoints() {
		node, err := nodes.Node(ctx, endpoint)
		if err == nil && node.CatchingUp {
			err = fault.New(fault.Transient, "%s is still catching up (height %d)", endpoint, node.Height)
		}
		if err == nil {
			err = query(endpoint, node)
		}
		if err == nil || ctx.Err() != nil || !IsRetryable(err) {
			return err
		}
		failures = append(failures, err)
	}
	return AllNodesFailedError(nodes.ChainID(), failures)
}

// nodeErrors holds one error for each node that failed.
type nodeErrors []error

func (errs nodeErrors) Error() string {
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	return strings.Join(texts, " | ")
}

func (errs nodeErrors) Unwrap() []error { return errs }

// AllNodesFailedError returns the error for a query that failed on every node of a chain. Its code is fault.Transient
// if all failures are transient. Otherwise it is the code of the first failure that is not transient.
func AllNodesFailedError(chainID string, failures []error) error {
	if len(failures) == 1 {
		return failures[0]
	}
	code := fault.Transient
	for _, err := range failures {
		if !fault.HasCode(err, code) {
			code = fault.CodeOf(err)
			break
		}
	}
	return fault.New(code, "no node of chain %s responded", chainID).Wrap(nodeErrors(failures))
}
