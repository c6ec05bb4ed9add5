// Package concurrent runs independent calls concurrently, with a limit on how many run at a time.
package concurrent

import (
	"cmp"

	"golang.org/x/sync/errgroup"
)

// Map calls process for each item, at most limit at a time, and returns the results in the items' order.
func Map[T, R any](items []T, limit int, process func(T) R) []R {
	var calls errgroup.Group
	calls.SetLimit(limit)
	results := make([]R, len(items))
	for i, item := range items {
		calls.Go(func() error {
			results[i] = process(item)
			return nil
		})
	}
	_ = calls.Wait() // the calls above always return nil; a caller that needs errors puts them in R
	return results
}

// RunAll calls the functions concurrently, and waits for all of them. It returns the first error in the
// order of the arguments, so the result does not depend on timing.
func RunAll(calls ...func() error) error {
	return cmp.Or(Map(calls, len(calls), func(call func() error) error { return call() })...)
}
