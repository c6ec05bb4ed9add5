package chain

// Steerable is an Adapter whose caller can influence which node it queries. A node whose consensus has
// failed still answers every query from its last state, and only a comparison of heights reveals that.
type Steerable interface {
	// Steer sends the next queries to first, and avoids the outdated nodes for a while.
	Steer(first Endpoint, outdated []Endpoint)
}
