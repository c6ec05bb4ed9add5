// Package observe is how tests follow what happens beside them: they wait for a condition, and
// read what a process has written while it runs.
package observe

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/backoff"
)

// checkLimit bounds one look at a condition, on a busy machine.
const checkLimit = 30 * time.Second

// Until repeats a check every so often until it returns nil, and fails the test with its last
// error after limit. Unlike testify's Eventually it checks in the caller's goroutine, so a check
// may fail the test itself. It works in a cleanup, too.
func Until(t testing.TB, limit, every time.Duration, what string, check func(context.Context) error) {
	t.Helper()
	err := retry.Do(context.Background(), backoff.Within(limit, retry.NewConstant(every)), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, checkLimit)
		defer cancel()
		return retry.RetryableError(check(ctx))
	})
	if err != nil {
		t.Fatalf("%s: not within %s: %v", what, limit, err)
	}
}

// Output is a writer that may be read while others write to it.
type Output struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// String is all that was written so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
