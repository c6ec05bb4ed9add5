package board

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// withLostCluster gives each of four validators a cluster, of which d cannot be read.
func (f *Facts) withLostCluster() *Facts {
	spec := &f.Network.Spec
	spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b", "c", "d"}, Default: "a"}
	spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice", "bob", "carol", "dave"}}
	for o, name := range spec.Workload.Names {
		f.Network.Status.Roster[o].Name, f.Network.Status.Roster[o].Cluster = name, spec.Clusters.Names[o]
	}
	f.Pods, f.NodesInUnreadableClusters = map[int]*corev1.Pod{0: pod(0, true, ""), 1: pod(1, true, ""), 2: pod(2, false, "")}, roster.Ordinals{3}
	return f
}

func TestAPodInAnUnreadableClusterIsUnknown(t *testing.T) {
	t.Parallel()
	require.Empty(t, Render(facts(many(4))).Validators[0].Cluster)
	for note, f := range map[string]*Facts{
		"signing, pod unknown":               facts(many(4)),
		"missed last 12 blocks, pod unknown": facts(many(4, gone)),
		"pod unknown":                        facts(many(4)).halted(),
	} {
		p := Render(f.withLostCluster())
		require.Equal(t, note, p.Validators[3].Note)
		require.Equal(t, "d", p.Validators[3].Cluster)
		require.Contains(t, fmt.Sprint(p.Advice), "Cluster d cannot be read")
		require.NotContains(t, fmt.Sprint(p.Advice), "does not exist")
	}
	halted := Render(facts(many(4)).halted().withLostCluster())
	require.Contains(t, halted.Detail, "The pods in cluster d are unknown.")
	require.Equal(t, "kubectl -n ns --context c describe pod carol-0", halted.Advice[0].Command)
}
