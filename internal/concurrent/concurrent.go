// Package concurrent runs independent calls concurrently, with a limit on how many run at a time.
package concurrent

import (
	"cmp"

	"golang.org/x/sync/errgroup"
)

// Each calls process for each item and its index, at most limit at a time, and waits for all calls.
func Each[T any](items []T, limit int, process func(int, T)) {
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i, item := range items {
		calls.Go(func() error {
			process(i, item)
			return nil
		})
	}
	_ = calls.Wait() // the calls above always return nil
}

// Map calls process for each item, at most limit at a time, and returns the results in the items' order.
func Map[T, R any](items []T, limit int, process func(T) R) []R {
	results := make([]R, len(items))
	Each(items, limit, func(i int, item T) { results[i] = process(item) })
	return results
}

// RunAll calls the functions concurrently, and waits for all of them. It returns the first error in the
// order of the arguments, so the result does not depend on timing.
func RunAll(calls ...func() error) error {
	return cmp.Or(Map(calls, len(calls), func(call func() error) error { return call() })...)
}
