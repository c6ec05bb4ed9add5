package cli

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func statusText(t *testing.T, p statusView) string {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, p.writeText(&out))
	return out.String()
}

func TestRecordedValuesCarryTheirAge(t *testing.T) {
	t.Parallel()
	n := recorded()
	written := metav1.NewTime(time.Now().Add(-30*24*time.Hour - time.Minute))
	n.ManagedFields = []metav1.ManagedFieldsEntry{{Time: new(metav1.Now())}, {Subresource: "status", Time: &written}}
	n.Status.Conditions[1].LastTransitionTime = written
	text := statusText(t, statusView{Network: n, censusErr: errors.New("no node responds")})
	require.Contains(t, text, "as recorded at height 42, at least 30d ago")
	require.Regexp(t, `Not live +no node responds`, text)
	require.Contains(t, text, "Silent: validator-1 (recorded; true for 30d)")
	require.Contains(t, text, "SIGNED")
}

func TestAnEmptyStatusIsNotShownAsAnEmptyNetwork(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Status = v1alpha1.ValidatorNetworkStatus{}
	text := statusText(t, statusView{Network: n})
	require.Contains(t, text, "no recorded status yet")
	require.NotContains(t, text, "height 0")
	require.NotContains(t, text, "0 run")
}

func TestStatusShowsUnfinishedWork(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Status.LastOperation.Type = "rotate"
	n.Status.Roster[1].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate, Height: 40, JailHeight: 90, Stalled: "restore the Secret"}
	n.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2", Image: "chain:v2"}, {Name: "v3", Image: "chain:v3"}, {Name: "v4"}}
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v3", Height: 30}, {Name: "v2", Height: 20, Applied: true}}
	text := statusText(t, statusView{Network: n})
	for _, want := range []string{
		"rotate of validator-1 since height 40; jailed at height 90 unless it signs", "stalled: restore the Secret",
		"v2 with chain:v2: applied at height 20", "v3 with chain:v3: in progress at height 30", "v4 with the pod template: not started",
		"rotate by ann",
	} {
		require.Contains(t, text, want)
	}
}

func TestStatusNamesAnUnreadableCluster(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b"}, Default: "b"}
	unknown := fault.New(fault.Transient, "cannot read cluster b").Because("no route to host")
	var rows []string
	writeUnreachableClusterRows(io.Discard, &workload.NodeStates{Layout: roster.LayoutOf(n), ByOrdinal: map[int]workload.NodeState{1: {ExpectsPod: true, ClusterErr: unknown}}},
		func(_, text string) { rows = append(rows, text) })
	require.Equal(t, []string{"cluster b cannot be read, so the pods of validator-1 are unknown and may still run", "no route to host"}, rows)
}

func TestStatusDoesNotPredictAPastJailing(t *testing.T) {
	t.Parallel()
	for state, want := range map[v1alpha1.BondState]string{
		v1alpha1.BondJailed:     "the validator is jailed; when its node is synced, run: kubectl rollcall unjail validator-1",
		v1alpha1.BondTombstoned: "the validator is tombstoned",
		v1alpha1.BondBonded:     "its jail deadline at height 30 has passed",
	} {
		n := recorded()
		e := &n.Status.Roster[1]
		e.State, e.Signing, e.Transition = state, false, &v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, Height: 10, JailHeight: 30}
		text := statusText(t, statusView{Network: n})
		require.Contains(t, text, want)
		require.NotContains(t, text, "unless it signs")
	}
}

func TestStatusListsTheNodesOfASharedSigner(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "standby", StatefulSet: "standby", SignsFor: "validator-0"}}
	c := inZones(n, "a", "b")
	c.Height = 42
	first := &c.Validators[0]
	first.SharesSigner, first.Node = true, &chain.Node{Address: first.Identity.Address, Height: 42, Peers: 2}
	first.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	standby := *first
	standby.Ordinal, standby.Pod, standby.Node = c.NodeStates.Layout.AuxiliaryNodes()[0], nil, nil
	c.AuxiliaryNodes = append(c.AuxiliaryNodes, standby)

	text := statusText(t, statusView{Network: n, census: c})
	require.Regexp(t, `Shared signer +validator-0 has 2 nodes\s+validator-0: ready and synced\s+standby: .*no pod`, text)
	require.NotRegexp(t, `Shared signer +validator-1`, text)
}
