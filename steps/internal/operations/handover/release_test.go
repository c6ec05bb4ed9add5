package handover

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// awaitingSigner leaves validator 0 with a released key, and a node that only a new pod starts again.
func awaitingSigner(f *steptest.Fake) {
	v, e := f.Validators[0], network.Ensure(f.Network, 0)
	t := gate.Start(v1alpha1.TransitionHandover, steptest.Height, v.Unit)
	t.Pod, t.ToKey, t.RemoteSigner, t.MinSigningHeight = "previous", e.Address, true, steptest.Height
	e.Transition, e.RemoteSigner, v.Remote, v.Signs = t, true, true, steptest.Never
	v.Crash()
	v.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Message: "can't get pubkey: endpoint connection timed out"}
	f.Recreated = func(v *steptest.Validator) { v.Down, v.Signs = false, nil }
}

func TestWhichPodInBackOffIsReplacedForTheNewSigner(t *testing.T) {
	t.Parallel()
	node := func(f *steptest.Fake) *corev1.ContainerStatus {
		return &f.Validators[0].Pod.Status.ContainerStatuses[0]
	}
	for name, c := range map[string]struct {
		change   func(*steptest.Fake)
		replaced bool
	}{
		"a node without its signer":          {change: func(*steptest.Fake) {}, replaced: true},
		"a pending template is not deployed": {change: func(f *steptest.Fake) { f.Validators[0].Template = "edited" }, replaced: true},
		"a delayed deletion is repeated": {change: func(f *steptest.Fake) {
			f.Deleting = func(workload.Replacement) error { f.Deleting = nil; return workload.ErrLate }
		}, replaced: true},
		"a short back-off": {change: func(f *steptest.Fake) { node(f).RestartCount = 1 }},
		"a running container": {change: func(f *steptest.Fake) {
			node(f).State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
		}},
		"a node that responds":    {change: func(f *steptest.Fake) { f.Validators[0].Down = false }},
		"another cause":           {change: func(f *steptest.Fake) { node(f).LastTerminationState.Terminated.Message = "unknown flag" }},
		"the private key is back": {change: func(f *steptest.Fake) { f.Validators[0].Remote = false }},
		"also without a stake": {change: func(f *steptest.Fake) {
			f.Validators[0].Remote, network.Ensure(f.Network, 0).State = false, v1alpha1.BondState(chain.Unstaked)
		}},
		"the Secret has another key": {change: func(f *steptest.Fake) { f.Validators[0].Key = steptest.SpareKey }},
		"the revision would change":  {change: func(f *steptest.Fake) { f.Validators[0].Template, f.Validators[0].Current = "edited", "" }},
		"no permission to delete it": {change: func(f *steptest.Fake) { f.Denied = fault.New(fault.Config, "forbidden") }},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			awaitingSigner(f)
			c.change(f)
			s, patience := f.Session(t, "validator-0"), steptest.Patience
			patience.ReadyTimeout = 20 * patience.ReadyPoll
			err := New(s, restart.New(s, patience)).proveSigner(t.Context(), 0)
			if c.replaced {
				require.NoError(t, err)
				require.Equal(t, []string{"0 " + steptest.Revision}, f.Deleted)
				return
			}
			require.ErrorContains(t, err, "give its new signer the key")
			require.Empty(t, f.Deleted)
		})
	}
}
