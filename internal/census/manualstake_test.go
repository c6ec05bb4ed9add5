package census

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestWhichStakesWereChangedManually(t *testing.T) {
	t.Parallel()
	type entry = v1alpha1.RosterEntry
	member, other := []string{"validator-0"}, []string{"validator-1"}
	for name, c := range map[string]struct {
		members []string
		status  chain.Status
		entry   entry
		drift   v1alpha1.DriftSpec
		want    bool
	}{
		"a member that unbonds":                {members: member, status: chain.Unstaking, want: true},
		"a member whose unbonding has ended":   {members: member, status: chain.Unstaked, entry: entry{LeftHeight: 5}, want: true},
		"a member that was never staked":       {members: member, status: chain.Unstaked},
		"a jailed member":                      {members: member, status: chain.Jailed},
		"a member that a plan stakes again":    {members: member, status: chain.Unstaking, entry: entry{ChangeRequested: true}},
		"a record from before Rollcall's tx":   {members: member, status: chain.Unstaking, entry: entry{Tx: "A", JoinedHeight: 101}},
		"a record from after Rollcall's tx":    {members: member, status: chain.Unstaking, entry: entry{Tx: "A", JoinedHeight: 100}, want: true},
		"another validator with a stake":       {members: other, status: chain.Bonded, want: true},
		"another validator that was jailed":    {members: other, status: chain.Jailed, want: true},
		"another validator that is tombstoned": {members: other, status: chain.Tombstoned},
		"a validator that a plan unstakes":     {members: other, status: chain.Bonded, entry: entry{ChangeRequested: true}},
		"an unbonding without members":         {status: chain.Unstaking, want: true},
		"a stake without members":              {status: chain.Bonded},
		"the policy restore":                   {members: member, status: chain.Unstaking, drift: v1alpha1.DriftSpec{Policy: v1alpha1.DriftRestore}},
		"restoreStakes under adopt":            {members: member, status: chain.Unstaking, drift: v1alpha1.DriftSpec{Policy: v1alpha1.DriftAdopt, RestoreStakes: true}},
		"restoreStakes under report":           {members: member, status: chain.Unstaking, drift: v1alpha1.DriftSpec{Policy: v1alpha1.DriftReport, RestoreStakes: true}, want: true},
	} {
		vnet := &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{Members: c.members, Roster: []entry{c.entry}}}
		vnet.Spec.Workload.StatefulSet, vnet.Spec.Drift = "validator", c.drift
		require.Equal(t, c.want, IsChangedManually(vnet, roster.LayoutOf(vnet), 0, chain.StakingRecord{Status: c.status, Height: 100}), name)
	}
}
