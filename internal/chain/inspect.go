package chain

import "context"

// NodeInspection is the state of a node's application, and of its consensus on the next block.
type NodeInspection struct {
	// Height is the last block that the application has committed. It is below Node.Height while
	// the node has a block that it has not executed.
	Height  int64
	AppHash string // app hash after that block, in uppercase hex
	Version string // application version; empty if not reported
	Round   int    // consensus round of the next block; 0 if not reported
	// Stuck is true if the node is still in the prevote step, although it has received the quorum of prevotes that
	// should end this step.
	//
	// This can happen after a restart, because CometBFT checks for the quorum only when a new prevote arrives. The
	// restarted node can receive all other prevotes before it enters the step, so that only its own is left to trigger
	// the check. If it has already prevoted in this round before the restart, its signer refuses to sign again, and the
	// check never runs.
	Stuck bool
}

// Inspector is an Observer that reports the results which a node has computed itself, so that a caller can detect a
// node whose state has diverged. Node.AppHash cannot show a divergence, because it comes from a header on which the
// validators have agreed.
type Inspector interface {
	Inspect(ctx context.Context, endpoint Endpoint) (NodeInspection, error)
	// AppHashAfter returns the app hash that the validators agreed on after a block. The node must
	// have the next block.
	AppHashAfter(ctx context.Context, endpoint Endpoint, height int64) (string, error)
}
