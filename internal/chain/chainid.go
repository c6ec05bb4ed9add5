package chain

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// IDError is the cause of the error for a node that reports another chain ID than the network's.
type IDError struct {
	Endpoint    Endpoint
	Found, Want string
}

func (e *IDError) Error() string {
	return fmt.Sprintf("%s is a node of chain %q, but the network's chain is %q", e.Endpoint, e.Found, e.Want)
}

// OtherID returns a fault.Config with an IDError. Its hint does not suggest an edit of the network's
// chain ID, because that field is immutable.
func OtherID(e Endpoint, found, want string) error {
	return fault.New(fault.Config, "%w", &IDError{e, found, want}).
		Hint("correct the endpoint; if all validators run chain %q, run: %s", found, remedy.ForgetChain())
}
