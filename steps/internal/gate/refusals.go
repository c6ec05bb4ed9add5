package gate

import (
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Refusals records why Gate.Stop has not stopped some chain nodes. It maps the ordinal of each such node (its number
// in the network) to the error of the failed safety check.
type Refusals map[int]error

// Add records the cause for each of the nodes. It does nothing if the cause is nil.
func (r Refusals) Add(nodes roster.Ordinals, cause error) {
	for _, ordinal := range nodes {
		if cause != nil {
			r[ordinal] = cause
		}
	}
}

// Nodes returns the refused nodes.
func (r Refusals) Nodes() roster.Ordinals { return slices.Sorted(maps.Keys(r)) }

// Err returns one error for all refusals; nil if there are none. It prefers the first transient error, because a retry
// might then help. Otherwise it uses the error of the first node.
func (r Refusals) Err() error {
	if len(r) == 0 {
		return nil
	}
	nodes := r.Nodes()
	transientIndex := slices.IndexFunc(nodes, func(ordinal int) bool { return fault.HasCode(r[ordinal], fault.Transient) })
	return &refusalsError{r[nodes[max(0, transientIndex)]], r}
}

// RefusalsIn extracts the refusals from an error of Stop. If the result is not nil, all other nodes of the request
// were stopped.
func RefusalsIn(err error) Refusals {
	if refusalsErr := new(refusalsError); errors.As(err, &refusalsErr) {
		return refusalsErr.all
	}
	return nil
}

type refusalsError struct {
	error
	all Refusals
}

func (e *refusalsError) Unwrap() error { return e.error }
