package gate

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichRestartIsAdmitted(t *testing.T) {
	t.Parallel()
	returning := func(f *steptest.Fake) { network.EnsureRosterEntry(f.Network, 0).RemoteSigner = true }
	silentAndReturning := func(f *steptest.Fake) { returning(f); f.Validators[0].Signs = steptest.NeverSigns }
	onNode := func(cordoned bool) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			pod := f.Validators[0].Pod
			pod.Namespace, pod.Spec.NodeName = f.Network.Namespace, "node-0"
			f.Validators[0].VolumeClaimNames, pod.Spec.Containers[0].VolumeMounts = []string{"data"}, []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-0"}, Spec: corev1.NodeSpec{Unschedulable: cordoned}}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			f.Kube = fake.NewSimpleClientset(pod, node)
		}
	}
	for name, c := range map[string]struct {
		change  func(*steptest.Fake)
		unnamed bool
		refusal string
	}{
		"an ordinary restart":              {change: func(*steptest.Fake) {}},
		"a lost pod":                       {change: func(f *steptest.Fake) { f.Validators[0].Pod = nil }},
		"a validator that was not started": {change: func(f *steptest.Fake) { f.Validators[0].Pod, f.Validators[0].ExpectsPod = nil, false }, refusal: "has not been started"},
		"another key":                      {change: func(f *steptest.Fake) { f.Validators[0].SecretKeyNumber = steptest.SpareKey }, refusal: "but the chain expects"},
		"only the public key":              {change: func(f *steptest.Fake) { f.Validators[0].HasRemoteSigner = true }, refusal: "would not sign"},
		"the key of an active signer":      {change: returning, refusal: "could double-sign"},
		"the key of a stopped signer":      {change: silentAndReturning},
		"that key without a request":       {change: silentAndReturning, unnamed: true, refusal: "could double-sign"},
		"a schedulable Kubernetes node":    {change: onNode(false)},
		"a cordoned Kubernetes node":       {change: onNode(true), refusal: "could not be scheduled again"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			c.change(f)
			g := gateOn(t, f, "validator-0")
			if c.unnamed {
				g.session.Common.Names = nil
			}
			restart, err := PlanRestart(t.Context(), g.session, g.LastCensus, *g.LastCensus.Get(0), RestartOptions{})
			if c.refusal != "" {
				require.Equal(t, fault.Refused, fault.CodeOf(err))
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, steptest.Address(0), restart.ToKey)
		})
	}
}

func TestTheJailDeadlineOfATrial(t *testing.T) {
	t.Parallel()
	silent := func(f *steptest.Fake) { f.Validators[0].Signs = steptest.NeverSigns }
	// No other node of the network could report the height at which the rollback is due.
	unobserved := func(external int64) func(*steptest.Fake) {
		return func(f *steptest.Fake) {
			f.ExternalPower = external
			for _, v := range f.Validators[1:] {
				v.CatchingUp = true
			}
		}
	}
	for name, c := range map[string]struct {
		change   func(*steptest.Fake)
		mayMiss  int64
		deadline bool
		refusal  string
	}{
		"time for a restart and its rollback": {mayMiss: 30, deadline: true},
		"time only for the restart":           {mayMiss: 29, refusal: "could get validator-0 jailed"},
		"no block to spare":                   {mayMiss: 0, refusal: "could get validator-0 jailed"},
		"a silent validator with that time":   {change: silent, mayMiss: 30, deadline: true},
		"a silent validator without it":       {change: silent, mayMiss: 29},
		"an unobserved trial":                 {change: unobserved(1000), mayMiss: 179, refusal: "no other synced node"},
		"an unobserved trial with time":       {change: unobserved(1000), mayMiss: 180, deadline: true},
		"no external validator":               {change: unobserved(0), mayMiss: 179, deadline: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.BlocksUntilJail = c.mayMiss
			if c.change != nil {
				c.change(f)
			}
			g, trial := gateOn(t, f), &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, ToRevision: "next"}
			err := g.CheckJailRisk(t.Context(), g.LastCensus, *g.LastCensus.Get(0), trial)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.deadline, trial.JailHeight != 0)
			require.True(t, !c.deadline || trial.JailHeight == steptest.StartHeight+c.mayMiss, trial.JailHeight)
		})
	}
}

func TestAStopAndARestartTakeHalfOfTheTimeUntilJailing(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "30 s", func(t *testing.T, f *steptest.Fake) {
		g, pod := gateOn(t, f), &corev1.Pod{Spec: corev1.PodSpec{TerminationGracePeriodSeconds: new(int64(30))}}
		for jailHeight, want := range map[int64]int64{0: 0, 120: 5, 170: 20, 190: 0} {
			require.Equal(t, want, g.graceSeconds(pod, &v1alpha1.Transition{Height: 100, JailHeight: jailHeight}), jailHeight)
		}
	})
}

func TestARestartGetsItsWholeTimeBeforeJailingIsNear(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "15 blocks", func(t *testing.T, f *steptest.Fake) {
		g, restart := gateOn(t, f), &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, Height: 100, JailHeight: 120}
		for height, want := range map[int64]bool{115: false, 116: true} {
			require.Equal(t, want, g.IsJailNear(&census.Census{Height: height, BlockInterval: time.Second}, &census.Validator{}, restart), height)
		}
	})
}

func TestNodesThatACensusHasHeardAreNotQueriedAgain(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "one of two", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		g.LastCensus.Get(1).Node = nil
		time.Sleep(time.Second)
		nodes := g.NodeStatuses(t.Context(), g.LastCensus, roster.Ordinals{0, 1})
		require.Equal(t, []int64{steptest.StartHeight, steptest.StartHeight + 1}, []int64{nodes[0].Height, nodes[1].Height})
	})
}

func TestWhatAPodReportsOfItsKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command, log string
		err          error
		want         KeyState
	}{
		"a private key":         {command: "rollcall-node", log: `{"remoteSigner":false}`, want: KeyLoaded},
		"a remote signer":       {command: "rollcall-node", log: `{"remoteSigner":true}`, want: KeyNotLoaded},
		"no report yet":         {command: "rollcall-node", log: "starting", want: KeyUnknown},
		"a rotated log":         {command: "rollcall-node", log: "committed state", want: KeyReportLost},
		"no permission to read": {command: "rollcall-node", err: apierrors.NewForbidden(corev1.Resource("pods/log"), "", errors.New("denied")), want: KeyUnreported},
		"another command":       {command: "simd", log: "starting", want: KeyUnreported},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Kube.PrependReactor("get", "pods/log", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, &runtime.Unknown{Raw: []byte(c.log)}, c.err
			})
			pod := f.Validators[0].Pod
			pod.Spec.Containers[0].Command = []string{c.command}
			if c.log == "starting" {
				pod.Status.Conditions = nil
			}
			require.Equal(t, c.want, ReadKeyState(t.Context(), f.Session(t), pod))
		})
	}
}
