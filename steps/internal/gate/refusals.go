package gate

import (
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Refusals maps the ordinal of each node that was not stopped to the reason.
type Refusals map[int]error

// Add records a cause for some nodes, unless it is nil.
func (r Refusals) Add(nodes roster.Ordinals, cause error) {
	for _, o := range nodes {
		if cause != nil {
			r[o] = cause
		}
	}
}

// Nodes returns the refused nodes.
func (r Refusals) Nodes() roster.Ordinals { return slices.Sorted(maps.Keys(r)) }

// Err returns the first transient reason, because a retry may then help, and otherwise the first reason. It returns
// nil if no node was refused.
func (r Refusals) Err() error {
	if len(r) == 0 {
		return nil
	}
	nodes := r.Nodes()
	transient := slices.IndexFunc(nodes, func(o int) bool { return fault.Is(r[o], fault.Transient) })
	return &refusalsError{r[nodes[max(0, transient)]], r}
}

// RefusalsIn extracts the refusals from an error of Stop. If the result is not nil, all other nodes of the request
// were stopped.
func RefusalsIn(err error) Refusals {
	if e := new(refusalsError); errors.As(err, &e) {
		return e.all
	}
	return nil
}

type refusalsError struct {
	error
	all Refusals
}

func (e *refusalsError) Unwrap() error { return e.error }
