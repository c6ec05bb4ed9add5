package loadkeys

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAnUnreadableLogIsNoEvidenceOfARemoteSigner(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		log  string
		err  error
		want bool
	}{
		"the pod reports a remote signer": {log: `{"remoteSigner":true}`},
		"the pod reports a private key":   {log: `{"remoteSigner":false}`, want: true},
		"the request fails":               {err: apierrors.NewServiceUnavailable("no route to the kubelet"), want: true},
		"the permission is missing":       {err: apierrors.NewForbidden(corev1.Resource("pods/log"), "", errors.New("denied")), want: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Kube.PrependReactor("get", "pods/log", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, &runtime.Unknown{Raw: []byte(c.log)}, c.err
			})
			f.Network.Status.History = []v1alpha1.Operation{{Step: "plan", Phase: v1alpha1.OperationFailed}}
			pod := f.Validators[0].Pod
			pod.Spec.Containers[0].Command = []string{"rollcall-node"}
			require.Equal(t, c.want, podMayHoldKey(t.Context(), f.Session(t), 0, pod))
		})
	}
}

func TestARemoteSignerIsRecordedAfterAnAutomaticRoll(t *testing.T) {
	t.Parallel()
	const keyless = `{"remoteSigner":true}`
	for name, c := range map[string]struct {
		earlierOperation, log string
		isSigning, want       bool
	}{
		"the pod signs without a key":      {earlierOperation: "roll", log: keyless, isSigning: true, want: true},
		"the pod still has the key":        {earlierOperation: "roll", log: `{"remoteSigner":false}`, isSigning: true},
		"no signer is connected":           {earlierOperation: "roll", log: keyless},
		"an earlier run has read the keys": {earlierOperation: "resync", log: keyless, isSigning: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Kube.PrependReactor("get", "pods/log", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, &runtime.Unknown{Raw: []byte(c.log)}, nil
			})
			pod, s := f.Validators[0].Pod, f.Session(t)
			pod.Spec.Containers[0].Command = []string{"rollcall-node"}
			s.Network.Status = v1alpha1.ValidatorNetworkStatus{
				History: []v1alpha1.Operation{{Type: c.earlierOperation, Step: "save-state", Phase: v1alpha1.OperationSucceeded}},
				Roster:  []v1alpha1.RosterEntry{{Address: "A", State: "Bonded", Power: 100, Signing: c.isSigning}},
			}
			states := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {Pod: pod}}}
			signers := signerKindsToRecord(t.Context(), s, states, map[int]keys.Validator{0: {HasRemoteSigner: true}}, nil)
			require.Equal(t, c.want, signers[0])
		})
	}
}
