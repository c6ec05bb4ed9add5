package chain

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Password in an endpoint stands for one that this process wasn't told.
const Password = "{password}"

// String is the endpoint for people. Who hosts nodes for others puts the customer's key
// into the path, the query or the user's name, so none of these is shown: "/..." stands
// for what follows the host.
func (e Endpoint) String() string {
	u, err := url.Parse(string(e))
	if err != nil {
		return "the node" // the text may hold a password all the same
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
		if _, pair := u.User.Password(); !pair {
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

// Retryable reports whether another node might answer where this one didn't, or the same
// one later.
func Retryable(err error) bool {
	return fault.Is(err, fault.Transient) || errors.Is(err, ErrInvalidResponse) || errors.Is(err, ErrPruned)
}

// Ask runs f with the nodes of a in order until one answers; f must be harmless to
// repeat. Who is catching up isn't asked.
func Ask(ctx context.Context, a Nodes, f func(e Endpoint, n Node) error) error {
	var failures []error
	for _, e := range a.Endpoints() {
		n, err := a.Node(ctx, e)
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
	return NoAnswer(a.ChainID(), failures)
}

// answers are what each node said instead of an answer.
type answers []error

func (all answers) Error() string {
	texts := make([]string, len(all))
	for i, err := range all {
		texts[i] = err.Error()
	}
	return strings.Join(texts, " | ")
}

func (all answers) Unwrap() []error { return all }

// NoAnswer is the error of a question that every node of a chain failed to answer. It is
// a fault.Transient if all of them are.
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
	return fault.New(code, "no node of chain %s responded", chainID).Wrap(answers(failures))
}
