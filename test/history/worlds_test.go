package history

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAValidatorArrivesInAHistoryOfOneAction(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		var kinds []Kind
		for _, a := range (dice{rand.New(rand.NewPCG(seed, 0))}).withArrival([]Action{{Kind: Backup}}, 4) {
			kinds = append(kinds, a.Kind)
		}
		require.ElementsMatch(t, []Kind{Backup, HandoverIn, TakeKey}, kinds)
		require.Less(t, slices.Index(kinds, HandoverIn), slices.Index(kinds, TakeKey))
	}
}
