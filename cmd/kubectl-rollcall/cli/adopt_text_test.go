package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

func TestAdoptOffersOnlyNodesThatCanBeSpares(t *testing.T) {
	t.Parallel()
	notes := func(name string, role adopt.Role) string {
		return strings.Join(adoptionNotes(&adopt.Proposal{Network: recorded(), Nodes: []adopt.Node{{Name: name, Role: role}}}), "\n")
	}
	require.Contains(t, notes("erin", adopt.Ignored), "--spare erin")
	require.Empty(t, notes("erin@west", adopt.Ignored), "a managed node in another cluster has its name")
	require.Empty(t, notes("erin", adopt.Validator))
}

func TestAdoptListsWhatRollcallCanDoWithANode(t *testing.T) {
	t.Parallel()
	rolls, stays := &adopt.Operations{Roll: diag.Finding{}}, &adopt.Operations{Roll: diag.Finding{Severity: diag.Failed}}
	for want, v := range map[string]adopt.Node{
		"-":                   {Role: adopt.Ignored},
		"watch":               {Role: adopt.Validator, Operations: stays},
		"watch,restart":       {Role: adopt.Follower, Operations: rolls},
		"watch,restart,stake": {Role: adopt.Validator, Operations: rolls, Account: "cosmos1a"},
		"watch,stake":         {Role: adopt.Spare, Account: "cosmos1a"}, // it has no pod yet
	} {
		require.Equal(t, want, describeAbilities(v))
	}
}
