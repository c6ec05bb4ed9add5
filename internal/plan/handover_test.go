package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestWhoseKeyMayBeHandedOver(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts   facts
		moving  plan.KeyHandover
		old     plan.PreviousSigner
		refusal string // empty: allowed
	}{
		"from its pod":                          {facts: running(4), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{MissableBlocks: 100}},
		"on a chain that jails nobody":          {facts: running(4), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{MissableBlocks: -1}},
		"from a signer that is stopped":         {facts: running(4).silent(1), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{IsRemote: true, IsStopped: true}},
		"what was begun is ended":               {facts: running(3).silent(1), moving: plan.KeyHandover{Ordinal: 1, MinSigningHeight: 30}, old: plan.PreviousSigner{IsRemote: true}},
		"the new signer is at work":             {facts: running(3), moving: plan.KeyHandover{Ordinal: 1, MinSigningHeight: 30}, old: plan.PreviousSigner{IsRemote: true}},
		"a signer that nobody vouches for":      {facts: running(4), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{IsRemote: true, MissableBlocks: 77}, refusal: "a remote signer has the key of validator-1, and Rollcall cannot verify that this signer has stopped; without it 300 of 400 voting power is signing; more than 266 is required; it may miss 77 more blocks before it is jailed; stop that signer, make sure that it cannot restart, and run again with --old-is-stopped (in a workflow: -p oldIsStopped=true)"},
		"silence isn't death":                   {facts: running(4).silent(1), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{IsRemote: true, MissableBlocks: -1}, refusal: "a remote signer has the key of validator-1, and Rollcall cannot verify that this signer has stopped"},
		"three can't spare one":                 {facts: running(3), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{MissableBlocks: 100}, refusal: "restarting validator-1 (power 100) would halt the chain: without it 200 of 300 power signs, and more than 200 is needed"},
		"another one is silent":                 {facts: running(7).silent(2), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{MissableBlocks: 100}, refusal: "a handover for validator-1 cannot start while other validators are not signing: waiting for validator-2 to sign"},
		"the chain would jail it":               {facts: running(4), moving: plan.KeyHandover{Ordinal: 1}, old: plan.PreviousSigner{MissableBlocks: 24}, refusal: "validator-1 would be jailed: it may miss 24 more blocks, and a handover takes at least 30; wait until it has signed more blocks"},
		"nothing is signed with its key as yet": {facts: running(4).add(4, chain.Unstaked), moving: plan.KeyHandover{Ordinal: 4}, refusal: "validator-4 is not in consensus, so it has no active key to hand over; start the new signer, then restart the validator: kubectl rollcall roll validator-4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := network()
			n.Spec.Safety.SignedBlocks = 5
			p, err := plan.MakeHandover(n, c.facts.serving().Census, c.moving, c.old)
			if c.refusal != "" {
				require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.moving, *p.Handover)
			require.Len(t, p.Changes, 1)
			require.Equal(t, "new signer", p.Changes[0].Action)
		})
	}
}

func TestADowntimeMustNotSpanAHaltHeight(t *testing.T) {
	t.Parallel()
	for blocksAway, isRefused := range map[int64]bool{0: false, 1: true, 30: true, 31: false} {
		n, observed := network(), running(4).serving().Census
		n.Spec.Upgrades = append(n.Spec.Upgrades, plan.HaltHeightUpgradeSpec(observed.Height+blocksAway, "chain:fork"))
		_, err := plan.MakeHandover(n, observed, plan.KeyHandover{Ordinal: 1}, plan.PreviousSigner{MissableBlocks: 100})
		require.Equal(t, isRefused, fault.HasCode(err, fault.Refused), "%d blocks away: %v", blocksAway, err)
	}
}

func TestAStakeThatAnotherNetworkHasIsLeftAlone(t *testing.T) {
	t.Parallel()
	f := running(4).add(4, chain.Moved)
	require.Empty(t, plan.JoiningValidators(f.Census, first(t, 5)))
	require.Empty(t, plan.LeavingValidators(f.Census, first(t, 4)))
	require.Empty(t, plan.EnteringOrLeavingValidators(f.Census))
}

func TestTheDestinationSignsOnlyWithAMinimumHeight(t *testing.T) {
	t.Parallel()
	for floor, want := range map[int64]string{0: "none: runs without the key", 1: "new signer"} {
		p := plan.MakeIncomingHandover(running(1).NodeStates.Layout, plan.KeyHandover{MinSigningHeight: floor}, chain.Identity{}, 1, 1)
		require.Equal(t, want, p.Changes[0].Action)
	}
}
