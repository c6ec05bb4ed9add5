package handover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichHandoverIsAdmitted(t *testing.T) {
	t.Parallel()
	const released = steptest.StartHeight - 30
	interrupted := func(signsUntil int64) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			network.EnsureRosterEntry(f.Network, 0).Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, MinSigningHeight: released}
			f.Validators[0].Signs = func(height int64) bool { return height <= signsUntil }
		}
	}
	denied := func(f *steptest.Fake) { f.RestartPermissionErr = fault.New(fault.Config, "the pod may not be deleted") }
	for name, c := range map[string]struct {
		change  func(*steptest.Fake)
		floor   int64
		refusal string
	}{
		"a signing validator":              {change: func(*steptest.Fake) {}},
		"the Secret still has the key":     {change: func(f *steptest.Fake) { f.Validators[0].HasRemoteSigner = false }, refusal: "still holds the consensus key"},
		"no permission to restart":         {change: denied, refusal: "may not be deleted"},
		"a remote signer needs no restart": {change: func(f *steptest.Fake) { denied(f); network.EnsureRosterEntry(f.Network, 0).RemoteSigner = true }},
		"no other node observes the key": {change: func(f *steptest.Fake) {
			for _, v := range f.Validators[1:] {
				v.CatchingUp = true
			}
		}, refusal: "no other synced node"},
		"an interrupted handover keeps its height": {change: interrupted(released), floor: released},
		"unless the key has signed since":          {change: interrupted(released + 5)},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].HasRemoteSigner = true
			c.change(f)
			s := f.Session(t, "validator-0")
			s.Common.Operation = operation.Handover
			_, err := Plan(t.Context(), s, Request{OldIsStopped: true})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
			require.NoError(t, err)
			require.Equal(t, c.floor, recorded.Handover.MinSigningHeight)
		})
	}
}

func TestWhichKeyMayArrive(t *testing.T) {
	t.Parallel()
	const floor = steptest.StartHeight - 30
	for name, c := range map[string]struct {
		state      chain.Status
		secret     int
		signsUntil int64
		floor      int64
		refusal    string
	}{
		"the released key":                  {state: chain.Moved, signsUntil: floor, floor: floor},
		"a key that has signed since":       {state: chain.Moved, signsUntil: floor + 1, floor: floor, refusal: "may have signed since"},
		"a height above the chain's":        {state: chain.Moved, floor: 2 * steptest.StartHeight, refusal: "above the chain's height"},
		"another key":                       {state: chain.Moved, secret: steptest.SpareKey - 1, floor: floor, refusal: "not the staked key"},
		"without a temporary key first":     {state: chain.Unstaked, floor: floor, refusal: "has not yet synced with a temporary key"},
		"the staked key as a temporary key": {state: chain.Unstaked, refusal: "would sign in addition"},
		"a temporary key":                   {state: chain.Unstaked, secret: steptest.SpareKey},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v, e := f.Validators[0], network.EnsureRosterEntry(f.Network, 0)
			v.SecretKeyNumber, v.NodeKeyNumber, v.Signs = c.secret, steptest.SpareKey, func(height int64) bool { return height <= c.signsUntil }
			e.State, e.Address = v1alpha1.BondState(c.state), steptest.Address(steptest.SpareKey)
			s := f.Session(t, "validator-0")
			s.Common.Operation, s.Common.Side = operation.Handover, step.SideIn
			_, err := Plan(t.Context(), s, Request{Floor: c.floor})
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			e = network.RosterEntryOf(s.Network, 0)
			require.Equal(t, c.floor == 0, chain.Status(e.State) == chain.Moved, "only the staked key is this network's")
			require.True(t, c.floor == 0 || e.Transition.MinSigningHeight == c.floor)
		})
	}
}
