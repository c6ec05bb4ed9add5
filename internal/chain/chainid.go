package chain

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// WrongChainError describes a node that reports another chain ID than the one in the ValidatorNetwork's spec.
type WrongChainError struct {
	Endpoint    Endpoint
	Found, Want string
}

func (e *WrongChainError) Error() string {
	return fmt.Sprintf("%s is a node of chain %q, but the network's chain is %q", e.Endpoint, e.Found, e.Want)
}

// NewWrongChainError returns a fault.Config that wraps a WrongChainError. Its advice does not suggest an edit of the
// chain ID in the spec, because that field is immutable.
func NewWrongChainError(endpoint Endpoint, found, want string) error {
	return fault.New(fault.Config, "%w", &WrongChainError{endpoint, found, want}).
		WithAdvice("correct the endpoint; if all validators run chain %q, run: %s", found, remedy.ForgetChain())
}
