package census

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// fakeCapped bonds every validator. An address names the answer to Excluded.
type fakeCapped struct{ chain.Adapter }

func (fakeCapped) Record(context.Context, chain.Identity) (chain.StakingRecord, error) {
	return chain.StakingRecord{Status: chain.Bonded}, nil
}

func (fakeCapped) Excluded(_ context.Context, id chain.Identity) (bool, error) {
	if id.Address == "unknown" {
		return true, chain.ErrPruned
	}
	return id.Address == "excluded", nil
}

func TestABondedValidatorOutsideTheConsensusSetIsExplained(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]chain.Status{"excluded": chain.Waiting, "entering": chain.Bonded, "unknown": chain.Bonded} {
		c := &Census{Validators: []Validator{{Identity: chain.Identity{Address: address}}}}
		require.NoError(t, (&Collector{Adapter: fakeCapped{}, Network: &v1alpha1.ValidatorNetwork{}}).readStakingRecords(t.Context(), c))
		require.Equal(t, want, c.Get(0).StakingRecord.Status, address)
		if want == chain.Waiting {
			require.Contains(t, c.Health(*c.Get(0)).Message, "fewer places")
		}
	}
}
