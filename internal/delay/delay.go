// Package delay waits for a time or a context.
package delay

import (
	"context"
	"time"
)

// Sleep returns true after the duration, or false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
