package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestWhenTheRemovalOfAHaltHeightContinuesOnAHaltedChain(t *testing.T) {
	t.Parallel()
	// A letter for each node: it has passed the height (p), with a new image (n), is behind (b), fails (f),
	// or has stopped at the height, with (k) or without (s) the setting in its template.
	for name, k := range map[string]struct {
		nodes    string
		external bool
		want     roster.Ordinals
	}{
		"a third has passed":               {nodes: "pss", want: roster.Ordinals{1, 2}},
		"a third has passed or fails":      {nodes: "pfsss", want: roster.Ordinals{2, 3, 4}},
		"the new binary can have a quorum": {nodes: "psss"},
		"no node has passed":               {nodes: "fbss"},
		"the removal has not begun":        {nodes: "ppkk"},
		"a user deploys the new binary":    {nodes: "nnss"},
		"other operators take part":        {nodes: "ppss", external: true},
	} {
		n, c := connected(make([]string, len(k.nodes))...)
		c.Height, c.Progress, c.NodeStates.ByOrdinal = 50, census.ChainHalted, map[int]workload.NodeState{}
		if k.external {
			c.UnmanagedValidators = []chain.SetMember{{Address: "external", Power: 1}}
		}
		for o, state := range k.nodes {
			v, unit := &c.Validators[o], workload.NodeState{TemplateImage: "v1"}
			v.Node, v.Pod = &chain.Node{Height: 50}, &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "v1"}}}}
			switch node := &v.Pod.Spec.Containers[0]; state {
			case 'n':
				node.Image = "v2"
			case 'b':
				v.Node.Height--
			case 'f':
				v.Node, v.Pod.Status.ContainerStatuses = nil, []corev1.ContainerStatus{{
					State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
					LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: "damaged database"}},
				}}
			case 'k':
				unit.HaltHeight = 50
				fallthrough
			case 's':
				node.Env = []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: "50"}}
			}
			c.NodeStates.ByOrdinal[o] = unit
		}
		require.Equal(t, k.want, PendingHaltHeight(n, c, nil).PodsToRestart, name)
	}
}
