package comet

import (
	"slices"
	"sync"
)

// Sizes of the Client's caches.
const (
	// maxSets is the number of cached validator sets. Every change of a stake makes a new set, but callers read only
	// recent heights, so a few sets are enough.
	maxSets = 32
	// maxCachedCommits is enough for the usual caller, which repeatedly reads the last 10 or 20 commits from two nodes.
	maxCachedCommits = 64
)

// cache holds up to limit immutable values. It evicts the oldest entry first.
type cache[K comparable, V any] struct {
	limit int

	mu    sync.Mutex
	byKey map[K]V
	order []K // the keys, oldest first
}

func newCache[K comparable, V any](limit int) *cache[K, V] {
	return &cache[K, V]{limit: limit, byKey: map[K]V{}}
}

func (c *cache[K, V]) get(key K) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, ok := c.byKey[key]
	return value, ok
}

func (c *cache[K, V]) put(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.byKey[key]; ok {
		return
	}
	if len(c.order) == c.limit {
		delete(c.byKey, c.order[0])
		c.order = slices.Delete(c.order, 0, 1)
	}
	c.byKey[key] = value
	c.order = append(c.order, key)
}
