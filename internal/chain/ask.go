package chain

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Password is a placeholder in an endpoint for a password that this process does not have.
const Password = "{password}"

// String returns the endpoint without credentials, for messages. RPC providers put API keys into the
// path, the query or the user name, so all of them are hidden. "/..." replaces whatever follows the host.
func (e Endpoint) String() string {
	u, err := url.Parse(string(e))
	if err != nil {
		return "the node" // text that does not parse may still contain a password
	}
	hidden := strings.Trim(u.EscapedPath(), "/") != "" || u.RawQuery != "" || u.Fragment != ""
	if hidden {
		u.Path, u.RawPath, u.RawQuery, u.Fragment, u.RawFragment = "", "", "", "", ""
	}
	if u.Opaque != "" { // host:port without a scheme
		if strings.Contains(u.Opaque, "@") {
			return "the node"
		}
		u.Opaque, _, hidden = strings.Cut(u.Opaque, "/")
	}
	if u.User != nil {
		if _, hasPassword := u.User.Password(); !hasPassword {
			u.User = url.User("xxxxx")
		}
	}
	text := u.Redacted()
	if hidden {
		text += "/..."
	}
	return text
}

// ErrInvalidResponse means that a response is invalid. Its text follows the name of the node or command.
var ErrInvalidResponse = errors.New("returned an invalid response")

// Retryable reports whether a failed request may succeed on another node, or later on the same node.
func Retryable(err error) bool {
	return fault.Is(err, fault.Transient) || errors.Is(err, ErrInvalidResponse) || errors.Is(err, ErrPruned)
}

// Ask calls f for each node in order, until a call succeeds or fails with an error that is not Retryable.
// It skips nodes that are catching up. f must be safe to repeat.
func Ask(ctx context.Context, nodes Nodes, f func(e Endpoint, n Node) error) error {
	var failures []error
	for _, e := range nodes.Endpoints() {
		n, err := nodes.Node(ctx, e)
		if err == nil && n.CatchingUp {
			err = fault.New(fault.Transient, "%s is still catching up (height %d)", e, n.Height)
		}
		if err == nil {
			err = f(e, n)
		}
		if err == nil || ctx.Err() != nil || !Retryable(err) {
			return err
		}
		failures = append(failures, err)
	}
	return NoAnswer(nodes.ChainID(), failures)
}

// nodeErrors holds one error for each node that failed.
type nodeErrors []error

func (all nodeErrors) Error() string {
	texts := make([]string, len(all))
	for i, err := range all {
		texts[i] = err.Error()
	}
	return strings.Join(texts, " | ")
}

func (all nodeErrors) Unwrap() []error { return all }

// NoAnswer returns the error for a query that failed on every node of a chain. Its code is
// fault.Transient if all failures are transient, and otherwise that of the first other failure.
func NoAnswer(chainID string, failures []error) error {
	if len(failures) == 1 {
		return failures[0]
	}
	code := fault.Transient
	for _, err := range failures {
		if !fault.Is(err, code) {
			code = fault.CodeOf(err)
			break
		}
	}
	return fault.New(code, "no node of chain %s responded", chainID).Wrap(nodeErrors(failures))
}
