package cosmos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHowManyBlocksMayBeMissed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		window, missed uint64
		signed         string
		want           int64
	}{
		"half of 200":                     {200, 0, "500000000000000000", 100},
		"some are missed already":         {200, 30, "500000000000000000", 70},
		"more than allowed":               {200, 130, "500000000000000000", 0},
		"the chain's fraction is odd":     {99, 0, "500000000000000000", 49},
		"95 of 100 in 10000, as on a hub": {10000, 7, "50000000000000000", 9493},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.answers[pathSlashingParams] = message(nil).addMessage(1, message(nil).addUint(1, c.window).addString(2, c.signed))
			f.answers[pathSigningInfo] = message(nil).addMessage(1, message(nil).addUint(6, c.missed))
			got, err := adapterWith(t, nil, f).MissableBlocks(t.Context(), mustOperator(t, nil, words12).identity())
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
