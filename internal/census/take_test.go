package census

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// fakeUnstaked is a chain without staking records. It gives every key the address B.
type fakeUnstaked struct{ fakeChain }

func (fakeUnstaked) Identity(keys.Validator) (chain.Identity, error) {
	return chain.Identity{Address: "B"}, nil
}

func (fakeUnstaked) Record(context.Context, chain.Identity) (chain.StakingRecord, error) {
	return chain.StakingRecord{Status: chain.Unstaked}, nil
}

func TestWhichNodesOutsideTheRosterAreCounted(t *testing.T) {
	t.Parallel()
	shared, pod := &appsv1.StatefulSet{}, &corev1.Pod{}
	for name, c := range map[string]struct {
		set     *appsv1.StatefulSet
		unit    workload.NodeState
		wanted  roster.Ordinals
		counted bool
	}{
		"a replica without a pod":       {set: shared, unit: workload.NodeState{ExpectsPod: true}, counted: true},
		"a pod above the replicas":      {set: shared, unit: workload.NodeState{Pod: pod}, counted: true},
		"neither a replica nor a pod":   {set: shared},
		"a spare with its own workload": {unit: workload.NodeState{ExpectsPod: true, Pod: pod}},
		"a desired validator":           {wanted: roster.Ordinals{1}, counted: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				k, a := downNetwork(1, corev1.PodStatus{})
				a.nodes["http://v-0"], k.Adapter = fakeNode{height: liveHead, key: "A"}, fakeUnstaked{a}
				k.Network.Status.Roster[0].Operator = "operator"
				k.Network.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "v-1", PublicKey: base64.StdEncoding.EncodeToString(make([]byte, ed25519.PublicKeySize))}}
				units := k.Workload.(fakeWorkloads).units
				units.SharedStatefulSet, units.ByOrdinal[1] = c.set, c.unit
				found, err := k.TakeCensus(t.Context(), Options{DesiredValidators: c.wanted})
				require.NoError(t, err)
				require.NotNil(t, found.Get(0))
				require.Equal(t, c.counted, found.Get(1) != nil)
			})
		})
	}
}
