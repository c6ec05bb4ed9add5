package chain

import (
	"context"
	"errors"
)

// HaltVariableOption is the chain option that names the environment variable for a node's halt-height.
const HaltVariableOption = "haltHeightVariable"

// ErrHaltHeightUnreported means that a node responds, but does not report its halt height.
var ErrHaltHeightUnreported = errors.New("the node does not report its halt height")

// HaltHeightReporter is an Adapter whose nodes take a halt height from their environment.
type HaltHeightReporter interface {
	// HaltHeight returns the halt height that is in effect on a node; 0 for none.
	HaltHeight(ctx context.Context, endpoint Endpoint) (int64, error)
	// HaltVariable returns the environment variable that sets a node's halt-height. The variable's name is derived from
	// the binary's name as the node reports it. The result is therefore wrong if the binary's file was renamed, and
	// empty if the node reports no name.
	HaltVariable(ctx context.Context, endpoint Endpoint) (string, error)
}
