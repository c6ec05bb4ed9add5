// Package concurrent runs independent requests with a bound on their number.
package concurrent

import "golang.org/x/sync/errgroup"

// Map calls do for each item, at most limit at a time, and returns the results in the items' order.
func Map[T, R any](items []T, limit int, do func(T) R) []R {
	var calls errgroup.Group
	calls.SetLimit(limit)
	results := make([]R, len(items))
	for i, item := range items {
		calls.Go(func() error {
			results[i] = do(item)
			return nil
		})
	}
	_ = calls.Wait() // the results have the errors
	return results
}
