package rotate

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// rotatedChain is a chain whose consensus set has the spare key for validator 0 above the height lastBlock.
type rotatedChain struct {
	chain.Adapter
	lastBlock int64
}

func (c rotatedChain) Set(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	set, err := c.Adapter.Set(ctx, endpoint, height)
	if height > c.lastBlock {
		set.Members[0].Address = steptest.Address(steptest.SpareKey)
	}
	return set, err
}

func TestALaterRunWaitsForTheLastBlockOfTheOldKey(t *testing.T) {
	t.Parallel()
	const now, next = steptest.StartHeight, steptest.StartHeight + 1
	for name, c := range map[string]struct {
		lastBlock, haltsAt int64
		podIsReplaced      bool
		waits              bool
		code               fault.Code
	}{
		"the next block needs the old key":     {lastBlock: next, waits: true},
		"that block does not come":             {lastBlock: next, haltsAt: now, waits: true, code: fault.TimedOut},
		"the chain waits for the new key":      {lastBlock: now, haltsAt: now},
		"the pod with the old key has stopped": {lastBlock: next, haltsAt: now, podIsReplaced: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			pending := f.RecordRestart(0)
			pending.Kind, pending.FromKey, pending.ToKey = v1alpha1.TransitionRotate, steptest.Address(0), steptest.Address(steptest.SpareKey)
			if !c.podIsReplaced {
				pending.Pod = string(f.Validators[0].Pod.UID)
			}
			network.EnsureRosterEntry(f.Network, 0).Address = pending.ToKey
			f.LastBlock = c.haltsAt
			s := f.Session(t)
			s.Adapter = rotatedChain{Adapter: s.Adapter, lastBlock: c.lastBlock}
			rot := &rotation{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}
			start := time.Now()

			_, err := rot.changeOnChain(t.Context(), 0, defaultLastBlockTimeout)
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			require.Equal(t, c.waits, time.Since(start) >= time.Second)
		})
	}
}
