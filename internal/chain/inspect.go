package chain

import "context"

// Inspection is the state of a node's application, and of its consensus on the next block.
type Inspection struct {
	// Height is the last block that the application has committed. It is below Node.Height while
	// the node has a block that it has not executed.
	Height  int64
	AppHash string // app hash after that block, in uppercase hex
	Version string // application version; empty if not reported
	Round   int    // consensus round of the next block; 0 if not reported
	// Stuck is true if the node is in the prevote step although it has the prevotes that end this step.
	// CometBFT counts prevotes only when a new prevote arrives. None arrives at a restarted node that received
	// all other prevotes early, if its signer refuses to sign a second prevote for the round.
	Stuck bool
}

// Inspector is an Observer whose nodes report what they have computed themselves. Node.AppHash
// cannot show a divergence, because it comes from a header on which the validators have agreed.
type Inspector interface {
	Inspect(ctx context.Context, e Endpoint) (Inspection, error)
	// AppHashAfter returns the app hash that the validators agreed on after a block. The node must
	// have the next block.
	AppHashAfter(ctx context.Context, e Endpoint, height int64) (string, error)
}
