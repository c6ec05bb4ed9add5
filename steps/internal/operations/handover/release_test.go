package handover

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// awaitingSigner leaves validator 0 with a released key, and a node that only a new pod starts again.
func awaitingSigner(f *steptest.Fake) {
	v, e := f.Validators[0], network.EnsureRosterEntry(f.Network, 0)
	t := gate.NewTransition(v1alpha1.TransitionHandover, steptest.StartHeight, v.NodeState)
	t.Pod, t.ToKey, t.RemoteSigner, t.MinSigningHeight = "previous", e.Address, true, steptest.StartHeight
	e.Transition, e.RemoteSigner, v.HasRemoteSigner, v.Signs = t, true, true, steptest.NeverSigns
	v.Crash()
	v.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Message: "can't get pubkey: endpoint connection timed out"}
	f.AfterRecreate = func(v *steptest.Validator) { v.IsUnreachable, v.Signs = false, nil }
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
		"a pending template is not deployed": {change: func(f *steptest.Fake) { f.Validators[0].TemplateRevision = "edited" }, replaced: true},
		"a delayed deletion is repeated": {change: func(f *steptest.Fake) {
			f.BeforeDelete = func(workload.Replacement) error { f.BeforeDelete = nil; return workload.ErrChecksExpired }
		}, replaced: true},
		"a short back-off": {change: func(f *steptest.Fake) { node(f).RestartCount = 1 }},
		"a running container": {change: func(f *steptest.Fake) {
			node(f).State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
		}},
		"a node that responds":    {change: func(f *steptest.Fake) { f.Validators[0].IsUnreachable = false }},
		"another cause":           {change: func(f *steptest.Fake) { node(f).LastTerminationState.Terminated.Message = "unknown flag" }},
		"the private key is back": {change: func(f *steptest.Fake) { f.Validators[0].HasRemoteSigner = false }},
		"also without a stake": {change: func(f *steptest.Fake) {
			f.Validators[0].HasRemoteSigner, network.EnsureRosterEntry(f.Network, 0).State = false, v1alpha1.BondState(chain.Unstaked)
		}},
		"the Secret has another key": {change: func(f *steptest.Fake) { f.Validators[0].SecretKeyNumber = steptest.SpareKey }},
		"the revision would change": {change: func(f *steptest.Fake) {
			f.Validators[0].TemplateRevision, f.Validators[0].CurrentRevision = "edited", ""
		}},
		"no permission to delete it": {change: func(f *steptest.Fake) { f.RestartPermissionErr = fault.New(fault.Config, "forbidden") }},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			awaitingSigner(f)
			c.change(f)
			s, patience := f.Session(t, "validator-0"), steptest.DefaultTimeouts
			patience.ReadyTimeout = 20 * patience.ReadyPoll
			runner := restart.New(s, patience)
			err := runner.Drive(t.Context(), roster.Ordinals{0}, transition.KeyFree, Handlers(s, runner))
			if c.replaced {
				require.NoError(t, err)
				require.Equal(t, []string{"0 " + steptest.Revision}, f.DeletedPods)
				return
			}
			require.ErrorContains(t, err, "give its new signer the key")
			require.Empty(t, f.DeletedPods)
		})
	}
}
