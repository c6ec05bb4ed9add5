package cosmos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestThePaceOfANewChain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, height int64
		want          time.Duration
	}{
		"one block tells none":                  {1, 1, 0},
		"the first has the time of the genesis": {1, 2, 0},
		"two after the first":                   {1, 3, time.Millisecond},
		"later":                                 {1, 50, time.Millisecond},
		"its first block is a later one, or was synced": {100, 101, 0},
		"the same, with two after it":                   {100, 102, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.first = c.first
			got, err := adapterFor(t, f).shortestBlockInterval(t.Context(), f.Endpoint, c.height)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
