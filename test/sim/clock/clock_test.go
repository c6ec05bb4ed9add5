package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWritesAfterTheSameYieldRunInTheOrderOfTheirKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New()
		var served []string
		for _, key := range []string{"c", "a", "b"} {
			go func() {
				c.Yield("read")
				c.Submit(key, func() { served = append(served, key) })
			}()
			synctest.Wait()
		}
		c.RunUntil(time.Second, func() bool { return len(served) == 3 })
		require.Equal(t, []string{"a", "b", "c"}, served)
	})
}
