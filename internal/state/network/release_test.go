package network_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// openWhole decodes a stored object, and requires that its spec and status lose no field.
func openWhole[T v1alpha1.ValidatorNetwork | v1alpha1.DeploymentLock](t *testing.T, file string, o *T) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata", file))
	require.NoError(t, err)
	require.NoError(t, yaml.UnmarshalStrict(raw, o))
	again, err := json.Marshal(o)
	require.NoError(t, err)
	var was, is map[string]any
	require.NoError(t, yaml.Unmarshal(raw, &was))
	require.NoError(t, json.Unmarshal(again, &is))
	for _, part := range []string{"spec", "status"} {
		require.Subset(t, is[part], was[part], "%s of %s", part, file)
	}
}

// The releases in their names stored these networks on a cluster, in the middle of an operation.
func TestUnfinishedOperationsOfEarlierReleasesOpenWhole(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]v1alpha1.TransitionKind{
		"e28d76e-roll": v1alpha1.TransitionRestart, "e28d76e-resync": v1alpha1.TransitionResync, "e28d76e-upgrade": v1alpha1.TransitionUpgrade,
		"149a465-roll": v1alpha1.TransitionRestart, "149a465-resync": v1alpha1.TransitionResync, "149a465-upgrade": v1alpha1.TransitionUpgrade,
		"475c4f2d-roll": v1alpha1.TransitionRestart,
		"8bb9c874-roll": v1alpha1.TransitionRestart, "8bb9c874-resync": v1alpha1.TransitionResync, "8bb9c874-upgrade": v1alpha1.TransitionUpgrade,
		"c3cdd378-roll": v1alpha1.TransitionRollback,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			openWhole(t, "stored-"+name+".yaml", n)
			pending := network.NodesInTransition(n)
			require.NotEmpty(t, pending)
			require.Equal(t, kind, network.TransitionOf(n, pending[0]).Kind)
			p, err := plan.FromStatus(n.Status.LastOperation)
			require.NoError(t, err)
			_, operation, _ := strings.Cut(name, "-")
			require.Equal(t, operation, p.Operation)
			require.Equal(t, pending[0], p.Changes[0].Ordinal)
			require.Nil(t, network.ResolveDesiredCount(n, network.CountInputs{}).ChangedBy)
		})
	}
}

func TestHeldLocksOfEarlierReleasesOpenWhole(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"475c4f2d", "8bb9c874", "c3cdd378"} {
		l := &v1alpha1.DeploymentLock{}
		openWhole(t, "stored-"+release+"-lock.yaml", l)
		require.NotNil(t, l.Spec.Holder)
	}
}

// The demo stored this network after its scale-up from 4 to 5.
func TestAnIdleNetworkOfRelease8bb9c874OpensWhole(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	openWhole(t, "stored-8bb9c874-idle.yaml", n)
	desired := network.ResolveDesiredCount(n, network.CountInputs{RunningValidators: 5})
	require.EqualValues(t, 5, desired.Count)
	require.Nil(t, desired.ChangedBy)
	require.Len(t, roster.LayoutOf(n).Members(), 5)
	require.Empty(t, network.NodesInTransition(n))
}

// The objects are those that release 4080499 left on a cluster after a scale-up from 4 to
// 5: every field of them is known, stays, and means the same.
func TestObjectsOfTheLastReleaseOpenWhole(t *testing.T) {
	t.Parallel()
	n, l := &v1alpha1.ValidatorNetwork{}, &v1alpha1.DeploymentLock{}
	openWhole(t, "stored-network.yaml", n)
	openWhole(t, "stored-lock.yaml", l)
	w := network.ResolveDesiredCount(n, network.CountInputs{RunningValidators: 5, LockToken: l.Spec.Token})
	require.EqualValues(t, 5, w.Count)
	require.Nil(t, w.ChangedBy, "nothing is to be done")
	require.Nil(t, w.OverriddenManifest)
}

// The status functions of release 1922415 produced these objects from stored-network.yaml, without
// a cluster: "remove validator-1", followed by an unfinished roll or an unfinished scale-up to 5.
func TestNetworksOfRelease1922415GetTheirMembersFromTheRoster(t *testing.T) {
	t.Parallel()
	for file, members := range map[string][]string{
		"stored-1922415-roll.yaml":  {"validator-0", "validator-2", "validator-3", "validator-4"},
		"stored-1922415-scale.yaml": {"validator-0", "validator-2", "validator-3", "validator-4", "validator-5"},
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			raw, err := os.ReadFile(filepath.Join("testdata", file))
			require.NoError(t, err)
			n := &v1alpha1.ValidatorNetwork{}
			require.NoError(t, yaml.UnmarshalStrict(raw, n))
			require.Empty(t, n.Status.Members)
			w := network.ResolveDesiredCount(n, network.CountInputs{})
			require.Nil(t, w.ChangedBy)
			desired := func() []string {
				order := roster.LayoutOf(n)
				wanted, err := order.ValidatorsForCount(int(w.Count))
				require.NoError(t, err)
				return order.Names(wanted)
			}
			require.Equal(t, members, desired())
			n.Spec.Retired = []string{}
			require.Equal(t, members, desired(), "after spec.retired was cleared")
			require.True(t, network.AdoptMembers(n))
			require.Equal(t, members, n.Status.Members)
		})
	}
}
