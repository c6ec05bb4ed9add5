package drift_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// replaced is a network of six pods after a plan that replaces validator-2 by validator-5.
func replaced() *scene {
	s := settled(6).retired(2)
	s.n.Status.Retired = s.n.Spec.Retired
	s.n.Status.Members = []string{"validator-0", "validator-1", "validator-3", "validator-4", "validator-5"}
	return s
}

func (s *scene) left(o int) *scene {
	network.RosterEntryOf(s.n, o).State = v1alpha1.BondState(chain.Unstaking)
	return s.out(o, chain.Unstaking)
}

// listed gives each validator a workload of its own. The names apply in the order of the ordinals.
func (s *scene) listed(names string) *scene {
	s.n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: strings.Fields(names)}
	for i := range s.n.Status.Roster {
		s.n.Status.Roster[i].Name = s.n.Spec.Workload.Names[i]
	}
	s.c.NodeStates.SharedStatefulSet = nil
	return s
}

// unrecorded makes the network a new object for validators that exist.
func (s *scene) unrecorded(count int32) *scene {
	s.n.Spec.Validators, s.n.Status = count, v1alpha1.ValidatorNetworkStatus{}
	return s
}

func TestOnlyANameOrACountMovesStake(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		scene  func() *scene
		found  string
		repair string
	}{
		"spec.retired is cleared": {scene: func() *scene {
			s := replaced().left(2)
			s.n.Spec.Retired = []string{}
			return s
		}, found: "OrderChanged validator-2"},
		"spec.retired is cleared in a network without status.members": {scene: func() *scene {
			s := replaced().left(2)
			s.n.Spec.Retired, s.n.Status.Members = []string{}, nil
			return s
		}, found: "OrderChanged validator-2"},
		"spec.retired is cleared and the count is raised": {scene: func() *scene {
			s := replaced().left(2)
			s.n.Spec.Retired, s.n.Spec.Wanted = []string{}, 6
			return s
		}, found: "WishChanged ValidatorNetwork demo; NotStaked validator-2", repair: "scale-up to 6"},
		"a spare is moved to the front of the names": {scene: func() *scene {
			s := settled(5).listed("e a b c d").left(0)
			s.n.Spec.Validators, s.n.Status.Wanted, s.n.Status.Members = 4, 4, []string{"a", "b", "c", "d"}
			return s
		}, found: "OrderChanged e"},
		"a member is deleted from the names": {scene: func() *scene {
			s := settled(5).listed("a b c d e")
			s.n.Spec.Workload.Names, s.n.Status.Members = []string{"a", "b", "c", "d"}, []string{"a", "b", "c", "d", "e"}
			return s
		}, found: "OrderChanged e"},
		"the replacement has no pod yet": {scene: func() *scene {
			s := replaced().left(5)
			s.c.Get(5).Pod = nil
			return s
		}, found: "StakedButGone validator-2; PodMissing validator-5", repair: "scale-up to 5"},
		"the replacement has joined": {scene: replaced, found: "StakedButGone validator-2", repair: "scale-down to 5"},
		"a new network lists a spare before a validator with a stake": {scene: func() *scene { return settled(6).listed("a b c d e f").left(1).unrecorded(5) },
			found: "OrderContradictsChain ValidatorNetwork demo"},
		"a new network does not know that a validator was retired": {scene: func() *scene { return settled(6).left(2).unrecorded(5) },
			found: "OrderContradictsChain ValidatorNetwork demo"},
		"a new network has a lower count than the chain": {scene: func() *scene { return settled(6).listed("a b c d e f").unrecorded(5) },
			found: "OrderContradictsChain ValidatorNetwork demo"},
		"a new network matches the chain": {scene: func() *scene { return settled(6).listed("a b c d e f").left(5).unrecorded(5) }},
		"a new network has no count": {scene: func() *scene { return settled(6).listed("a b c d e f").left(5).unrecorded(0) },
			found: "StateLost ValidatorNetwork demo", repair: "scale-up to 5"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := c.scene()
			s.c.NodeStates.Layout = roster.LayoutOf(s.n)
			r := drift.Find(s.n, s.c, s.o)
			var found []string
			for _, d := range r.Differences {
				found = append(found, string(d.Reason)+" "+d.Subject())
			}
			require.Equal(t, c.found, strings.Join(found, "; "))
			repair := ""
			if r.Repair != nil {
				repair = fmt.Sprintf("%s to %d", r.Repair.Operation, r.Repair.DesiredCount)
			}
			require.Equal(t, c.repair, repair)
		})
	}
}

func TestRestoredPodsAreNeitherStakedNorStopped(t *testing.T) {
	t.Parallel()
	s := settled(5).out(4, chain.Unstaked).ended("scale-down", 4, v1alpha1.OperationFailed)
	s.n.Spec.Validators, s.n.Status.Wanted = 4, 4
	s.n.Spec.Drift.Policy = v1alpha1.DriftRestore
	require.Equal(t, "scale-down", drift.Find(s.n, s.c, s.o).Repair.Operation)

	s.n.Status.LastOperation.PodsRestored = true
	s.ended("roll", 4, v1alpha1.OperationSucceeded)
	r := drift.Find(s.n, s.c, s.o)
	require.Nil(t, r.Repair, "stopping the pods may halt the chain again")
	require.Contains(t, r.BlockedReason.String(), "kubectl rollcall scale 4")
}
