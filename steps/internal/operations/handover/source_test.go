package handover

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestNoKeyIsReleasedThatHelmWouldRestore(t *testing.T) {
	t.Parallel()
	for name, side := range map[string]step.Side{"to a signer": "", "to another network": step.SideOut} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].HasRemoteSigner = true
			s := f.Session(t, "validator-0")
			s.Common.Operation, s.Common.Side = operation.Handover, side
			secret := f.Validators[0].Secret(metav1.ObjectMeta{Name: "keys-0", Annotations: map[string]string{"meta.helm.sh/release-name": "node"}})
			_, err := f.Kube.CoreV1().Secrets("test").Update(t.Context(), secret, metav1.UpdateOptions{})
			require.NoError(t, err)
			_, err = Plan(t.Context(), s, Request{WithoutFence: true})
			require.ErrorContains(t, err, "Helm would restore")
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			s.LockHold = nil
			_, dry := Plan(t.Context(), s, Request{WithoutFence: true})
			require.EqualError(t, dry, err.Error())
		})
	}
}

func TestAKeyThatIsBackInItsSecret(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "stalls its release", func(t *testing.T, f *steptest.Fake) {
		v, e := f.Validators[0], network.EnsureRosterEntry(f.Network, 0)
		e.Transition, v.Signs = gate.NewTransition(v1alpha1.TransitionHandover, steptest.StartHeight, v.NodeState), steptest.NeverSigns
		e.Transition.Pod, e.Transition.ToKey, e.Transition.RemoteSigner = "previous", e.Address, true
		s := f.Session(t, "validator-0")
		require.ErrorContains(t, New(s, restart.New(s, steptest.DefaultTimeouts)).ResumeRelease(t.Context(), 0), "has returned to Secret")
		require.Zero(t, network.TransitionOf(s.Network, 0).MinSigningHeight)
	})
	steptest.Run(t, "passes the fence with handover --in", func(t *testing.T, f *steptest.Fake) {
		f.SpanClusters()
		v, e := f.Validators[0], network.EnsureRosterEntry(f.Network, 0)
		f.Network.Spec.Clusters, e.State, e.RemoteSigner = nil, v1alpha1.BondElsewhere, true
		v.Pod, v.ExpectsPod, v.PodRevision, v.Signs = nil, false, "", steptest.NeverSigns
		s := f.Session(t, "alice")
		require.NoError(t, f.Kube.Tracker().Add(&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "alice", Namespace: "test"}}))
		require.NoError(t, workload.Fence(t.Context(), s.Clients, "alice", s.WorkloadWriteAuth()))
		s.Common.Operation, s.Common.Side = operation.Handover, step.SideIn
		_, err := Plan(t.Context(), s, Request{Floor: steptest.StartHeight - 30})
		require.NoError(t, err)
		require.NoError(t, checkNotFenced(t.Context(), s, 0))
		require.Equal(t, steptest.Revision, network.TransitionOf(s.Network, 0).ToRevision)
	})
}
