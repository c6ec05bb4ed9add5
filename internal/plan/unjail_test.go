package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestOnlyAnExternalValidatorIsDisplaced(t *testing.T) {
	f := running(4).stranger("STRANGER", power)
	require.NoError(t, plan.DisplacementCheck(f.Census, power)([]string{"STRANGER"}))
	err := plan.DisplacementCheck(f.Census, power)([]string{"STRANGER", address(2)})
	require.ErrorContains(t, err, "validator-2 would lose its place, and Rollcall never displaces a validator of this network")
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

func TestWhichValidatorMayBeUnjailed(t *testing.T) {
	for status, cause := range map[chain.Status]string{chain.Tombstoned: "is tombstoned", chain.Unstaked: "has no stake"} {
		_, err := plan.MakeUnjail(&v1alpha1.ValidatorNetwork{}, running(4).add(4, status).Census, first(t, 5), 4)
		require.ErrorContains(t, err, cause)
	}
	_, err := plan.MakeUnjail(&v1alpha1.ValidatorNetwork{}, running(4).add(4, chain.Jailed).Census, first(t, 4), 4)
	require.ErrorContains(t, err, "is not a member")
}

func TestOnlyTheDestinationOfAKeyIsAdvisedToFinishItsMove(t *testing.T) {
	for _, isSource := range []bool{false, true} {
		vnet := &v1alpha1.ValidatorNetwork{}
		vnet.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 4, State: v1alpha1.BondState(chain.Moved), RemoteSigner: isSource}}
		_, err := plan.MakeUnjail(vnet, running(4).add(4, chain.Moved).Census, first(t, 5), 4)
		require.ErrorContains(t, err, "another network has the key")
		require.Equal(t, !isSource, strings.Contains(err.Error(), "handover validator-4 --in"), err)
	}
}

func TestAJailedValidatorNeedsASyncedNodeInASoundPod(t *testing.T) {
	f := running(4).add(4, chain.Jailed)
	v := f.Get(4)
	v.Node = &chain.Node{Address: address(4), Height: f.Height, Peers: 4}
	err := plan.RequireSynced(f.Census, v)
	require.ErrorContains(t, err, "not ready")
	require.NoError(t, plan.RequireSynced(f.serving().Census, v))
	v.Node.CatchingUp = true
	require.ErrorContains(t, plan.RequireSynced(f.Census, v), "its node is catching up")
}

func TestAJailingDuringTheProofIsAFailedJoin(t *testing.T) {
	f, n := running(4), &v1alpha1.ValidatorNetwork{}
	for _, message := range []string{"%s has been Jailed for 3 blocks", "at height 9: %s to sign 3 blocks in a row", "at height 9: %s0 to sign", "%s, validator-2 and validator-3 to sign"} {
		n.Status.History = append(n.Status.History, v1alpha1.Operation{Phase: v1alpha1.OperationFailed, Step: "verify-consensus", Message: fmt.Sprintf(message, f.DisplayName(1))})
	}
	joins, _ := plan.FailedJoins(n, f.Census, f.Get(1))
	require.Equal(t, 3, joins)
}

func TestUnjailRefusesOnlyASuspectedTemplate(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, others    string
		failedJoin, refused bool
	}{
		"an ordinary outage":                 {recorded: "new", others: "old"},
		"no record":                          {others: "old"},
		"a template without a roll":          {recorded: "old", others: "old", refused: true},
		"a template with which others sign":  {recorded: "old", others: "new"},
		"a failed join":                      {recorded: "new", others: "old", failedJoin: true, refused: true},
		"a failed join with another problem": {recorded: "new", others: "new", failedJoin: true},
	} {
		f, n := running(4).add(4, chain.Jailed).replicas(5), network()
		f.NodeStates.ByOrdinal = map[int]workload.NodeState{0: {PodRevision: c.others}, 4: {PodRevision: "new"}}
		n.Status.ProvenRevisions = map[string]string{"validator-4": c.recorded}
		if c.failedJoin {
			n.Status.History = []v1alpha1.Operation{
				{Phase: v1alpha1.OperationSucceeded},
				{Phase: v1alpha1.OperationFailed, Step: "verify-consensus", Message: f.DisplayName(4) + " has been Jailed"},
			}
		}
		err := plan.CheckUnjailNeedsNoRoll(n, f.Census, f.Get(4))
		if c.refused {
			require.ErrorContains(t, err, "kubectl rollcall roll validator-4", name)
		} else {
			require.NoError(t, err, name)
		}
	}
}

func TestARefusedUnjailAdvisesWhatCanChangeItsPower(t *testing.T) {
	for name, c := range map[string]struct {
		network facts
		advice  string
	}{
		"a silent validator": {running(4).silent(2).holds(4, chain.Jailed, power), "fix the validators that are not signing"},
		"a large stake":      {running(4).holds(4, chain.Jailed, 2*power), "kubectl rollcall replace validator-4"},
	} {
		_, err := plan.MakeUnjail(&v1alpha1.ValidatorNetwork{}, c.network.Census, first(t, 5), 4)
		require.ErrorContains(t, err, "unjailing validator-4", name)
		require.ErrorContains(t, err, c.advice, name)
		require.NotContains(t, err.Error(), "spec.stake.amount", name)
	}
}
