package drift_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// spread is a network whose validator a runs in cluster west, and the others in east.
func spread() *scene {
	s := settled(5).listed("a b c d e")
	s.n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"east", "west"}, Default: "east"}
	s.n.Spec.Workload.Nodes, s.n.Status.Roster[0].Cluster = []v1alpha1.NodeSpec{{Name: "a", Cluster: "west"}}, "west"
	return s
}

func (s *scene) withoutWest() *scene {
	s.c.Validators[0].Pod = nil
	s.c.NodeStates.ByOrdinal[0] = workload.NodeState{ExpectsPod: true, Cluster: "west", ClusterErr: fault.New(fault.Transient, "no response"), NoPodReason: "cluster west cannot be read"}
	return s
}

func TestOnlyStartedWorkContinuesWithoutACluster(t *testing.T) {
	t.Parallel()
	restart := &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}
	postpone := func(s *scene) {
		s.ended("roll", 5, v1alpha1.OperationFailed).n.Status.LastOperation.Message = network.MarkPostponed(remedy.Text("no response")).String()
	}
	for name, c := range map[string]struct {
		edit          func(*scene)
		found, repair string
	}{
		"the spec names another cluster": {func(s *scene) { s.n.Spec.Workload.Nodes = nil }, "ClusterChanged", ""},
		"a validator lacks its stake":    {func(s *scene) { s.withoutWest().out(1, chain.Unstaked) }, "ClusterUnknown NotStaked", ""},
		"a restart is pending there":     {func(s *scene) { network.SetTransition(s.withoutWest().n, 0, restart) }, "ClusterUnknown TransitionPending", ""},
		"a restart is pending elsewhere": {func(s *scene) { network.SetTransition(s.withoutWest().n, 1, restart) }, "ClusterUnknown TransitionPending", "roll"},
		"an upgrade is due":              {func(s *scene) { s.withoutWest().o.Upgrades.IsDue = true }, "ClusterUnknown UpgradePending", "upgrade"},
		"a roll is postponed":            {func(s *scene) { postpone(s.withoutWest()) }, "ClusterUnknown RunDied", ""},
		"the cluster has returned":       {postpone, "RunDied", "roll"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := spread()
			c.edit(s)
			s.c.NodeStates.Layout = roster.LayoutOf(s.n)
			r := drift.Find(s.n, s.c, s.o)
			var found []string
			for _, d := range r.Differences {
				found = append(found, string(d.Reason))
			}
			require.Equal(t, c.found, strings.Join(found, " "))
			repair := ""
			if r.Repair != nil {
				repair = r.Repair.Operation
			}
			require.Equal(t, c.repair, repair)
		})
	}
}
