package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestHowFarAnUpgradeIs(t *testing.T) {
	t.Parallel()
	v2 := chain.Upgrade{Name: "v2", Height: 5000}
	for name, c := range map[string]struct {
		next Next
		away time.Duration
		says string
	}{
		"days away":      {Next{Upgrade: v2, Head: 1400, Interval: time.Minute}, 60 * time.Hour, `upgrade "v2" at height 5000, in 3600 blocks, about 60.0 h`},
		"the next block": {Next{Upgrade: v2, Head: 4999, Interval: time.Second}, time.Second, `upgrade "v2" at height 5000, in 1 block, about 1 s`},
		"there":          {Next{Upgrade: v2, Head: 5000, Interval: time.Second}, 0, `upgrade "v2" at height 5000, which the chain has reached`},
		"nobody answers": {Next{Upgrade: v2}, 0, `upgrade "v2" at height 5000, which the chain has reached`},
		"long past":      {Next{Upgrade: v2, Head: 9000, Interval: time.Second}, 0, `upgrade "v2" at height 5000, which the chain has passed`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.away, c.next.Away())
			require.Equal(t, c.says, c.next.String())
		})
	}
}

func TestWhatTheLastRunLeft(t *testing.T) {
	t.Parallel()
	const recorded = `{"operation":"upgrade","rolling":{"ordinals":[0,1],"fresh":true,"upgrade":{"name":"v2","height":5000,"ours":200,"total":200}}}`
	for name, c := range map[string]struct {
		last *v1alpha1.Operation
		want chain.Upgrade
	}{
		"no run before":                {},
		"an upgrade that failed":       {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationFailed, Plan: recorded}, chain.Upgrade{Name: "v2", Height: 5000}},
		"an upgrade that was killed":   {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationRunning, Plan: recorded}, chain.Upgrade{Name: "v2", Height: 5000}},
		"an upgrade that succeeded":    {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationSucceeded, Plan: recorded}, chain.Upgrade{}},
		"another operation":            {&v1alpha1.Operation{Type: "roll", Phase: v1alpha1.OperationFailed, Plan: `{"rolling":{"ordinals":[0]}}`}, chain.Upgrade{}},
		"one that was refused at once": {&v1alpha1.Operation{Type: "upgrade", Phase: v1alpha1.OperationFailed}, chain.Upgrade{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := unfinished(c.last)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
