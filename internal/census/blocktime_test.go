package census_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census"
)

func TestTheUnitOfAnEstimateFitsItsLength(t *testing.T) {
	t.Parallel()
	for blocks, want := range map[int]string{
		1:    "1 block, about 1 s",
		98:   "98 blocks, about 98 s",
		99:   "99 blocks, about 2 min",
		5939: "5939 blocks, about 99 min",
		5940: "5940 blocks, about 1.6 h",
	} {
		require.Equal(t, want, census.FormatBlocks(blocks, time.Second))
	}
}
