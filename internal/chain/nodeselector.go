package chain

// NodeSelector is an Adapter whose caller can influence which node it queries. The adapter cannot always choose well
// by itself: a node whose consensus has failed still answers every query from its last state. Only a caller that
// compares the heights of several nodes can detect such a node.
type NodeSelector interface {
	// PreferNode sends the next queries to preferred, and avoids the outdated nodes for a while.
	PreferNode(preferred Endpoint, outdated []Endpoint)
}
