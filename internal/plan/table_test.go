package plan_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestAPlanOnOneKubernetesNodeHasNamesAndNoWarning(t *testing.T) {
	t.Parallel()
	c := running(4).serving().placed("????").Census
	p, err := plan.MakeRoll(network(), c, plan.RollingRestart{Ordinals: first(t, 2)}, plan.Batcher{AtOnce: 1})
	require.NoError(t, err)
	placement := c.Placement()
	for i, node := range []string{"only", "only", "only", ""} {
		placement.Validators[i].Node = node
	}
	p.AddDomainForecasts(placement)
	var text strings.Builder
	require.NoError(t, p.Write(&text))
	require.Contains(t, text.String(), `
Placement: all scheduled validators share Kubernetes node only
VALIDATOR    STATE   ACTION   POWER  ADDRESS
validator-0  Bonded  restart  100    ADDR0
validator-1  Bonded  restart  100    ADDR1
Batches, with the voting power that may fail without halting the chain (the margin):
BATCH  VALIDATORS   MARGIN BEFORE  DURING     AFTER
1      validator-0  133 of 400     33 of 400  133 of 400
2      validator-1  133 of 400     33 of 400  133 of 400
`)
}
