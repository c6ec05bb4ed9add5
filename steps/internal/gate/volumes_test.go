package gate

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// setPodSpec gives the revision and the pod of validator-0 a spec, and the StatefulSet the claim "data". fields are those of the node's container.
func setPodSpec(t *testing.T, f *steptest.Fake, podFields, fields string) {
	t.Helper()
	v, namespace := f.Validators[0], f.Network.Namespace
	require.NoError(t, yaml.UnmarshalStrict(fmt.Appendf(nil, `{%s containers: [{name: node, %s}]}`,
		podFields, fields), &v.Pod.Spec))
	raw, err := json.Marshal(appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Template: corev1.PodTemplateSpec{Spec: v.Pod.Spec}}})
	require.NoError(t, err)
	revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: steptest.Revision, Namespace: namespace}, Data: runtime.RawExtension{Raw: raw}}
	require.NoError(t, f.Kube.Tracker().Add(revision))
	v.VolumeClaimNames, v.Pod.Namespace, f.Network.Spec.Chain.Adapter = []string{"data"}, namespace, "cosmos"
}

// fakeKubelet gives each inspection of validator-0 a state at once. It returns the commands of the inspections.
func fakeKubelet(t *testing.T, f *steptest.Fake, state corev1.ContainerState, denial error) *[]string {
	t.Helper()
	pod, commands := f.Validators[0].Pod, &[]string{}
	own := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "run", Namespace: pod.Namespace}}
	own.Spec.Containers = []corev1.Container{{Image: "rollcall", Env: []corev1.EnvVar{{Name: "ROLLCALL_POD"}}}}
	require.NoError(t, errors.Join(f.Kube.Tracker().Add(own), f.Kube.Tracker().Add(pod)))
	f.Kube.PrependReactor("patch", "pods/ephemeralcontainers", func(action clienttesting.Action) (bool, runtime.Object, error) {
		var patch corev1.Pod
		if request, ok := action.(clienttesting.PatchAction); denial != nil || !ok || json.Unmarshal(request.GetPatch(), &patch) != nil {
			return true, nil, denial
		}
		added := patch.Spec.EphemeralContainers[0]
		*commands = append(*commands, fmt.Sprint(added.Command, added.Args))
		if state.Terminated != nil {
			state.Terminated.FinishedAt = metav1.Now()
		}
		pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, added)
		pod.Status.EphemeralContainerStatuses = append(pod.Status.EphemeralContainerStatuses, corev1.ContainerStatus{Name: added.Name, State: state})
		return true, pod, f.Kube.Tracker().Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, pod.Namespace)
	})
	return commands
}

// withConfig stores a config.toml in the ConfigMap "node".
func withConfig(text string) func(*steptest.Fake) {
	return func(f *steptest.Fake) {
		meta := metav1.ObjectMeta{Name: "node", Namespace: f.Network.Namespace}
		_ = f.Kube.Tracker().Add(&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"config.toml": text}}) // fails only for a duplicate
	}
}

func endedWith(message string) corev1.ContainerState {
	return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}}
}

func TestNoPodIsDeletedWithoutEvidenceOfItsData(t *testing.T) {
	t.Parallel()
	const script, visibleHome, negative = "command: [/start.sh]", "args: [start, --home, /chain]", `{"problem":"no blockstore.db"}`
	const withSettings = visibleHome + ", envFrom: [{configMapRef: {name: node}}]"
	unpullable := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "unauthorized"}}
	for name, c := range map[string]struct {
		container      string
		homeIsEmptyDir bool
		change         func(*steptest.Fake)
		state          corev1.ContainerState
		denial         error
		// request is a part of the only inspection's command, and refusal a part of the error. Both may be empty.
		request, refusal string
	}{
		"the spec shows the home":      {container: visibleHome},
		"default settings":             {container: withSettings, change: withConfig("db_dir = \"data\"\npriv_validator_state_file = \"data/priv_validator_state.json\"")},
		"a setting moves the state":    {container: withSettings, change: withConfig(`priv_validator_state_file = "/tmp/s.json"`), state: endedWith(negative), request: "/volumes/data", refusal: "no blockstore.db"},
		"the claim has the data":       {container: script, state: endedWith("{}"), request: `"signedHeight":990`},
		"the claim lacks the data":     {container: script, state: endedWith(negative), request: "/volumes/data", refusal: "no blockstore.db"},
		"the inspection has no result": {container: script, state: endedWith(""), request: "/volumes/data", refusal: "has no result"},
		"it never ends":                {container: script, request: "/volumes/data", refusal: "accept-data-loss=validator-0"},
		"its image cannot be pulled":   {container: script, state: unpullable, request: "/volumes/data", refusal: "unauthorized"},
		"it is not permitted":          {container: script, denial: apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New(`User "rollcall" cannot patch`)), refusal: "rbac --apply"},
		"the node crashes":             {container: script, change: func(f *steptest.Fake) { f.Validators[0].Crash() }},
		"it crashes on an emptyDir": {container: script, homeIsEmptyDir: true, state: endedWith(negative), request: "[/volumes/home]", refusal: "no blockstore.db", change: func(f *steptest.Fake) {
			f.Validators[0].Crash()
		}},
		"the loss is accepted": {container: script, change: func(f *steptest.Fake) {
			f.Network.Annotations = map[string]string{restartcheck.AcceptDataLossAnnotation: "validator-0"}
		}},
	} {
		for _, action := range []precondition.Action{precondition.Replace, precondition.Stop} {
			steptest.Run(t, fmt.Sprint(name, "/", action), func(t *testing.T, f *steptest.Fake) {
				mounts := "{name: data, mountPath: /chain}"
				if c.homeIsEmptyDir {
					mounts += ", {name: home, mountPath: /home}"
				}
				setPodSpec(t, f, "volumes: [{name: home, emptyDir: {}}],", c.container+", volumeMounts: ["+mounts+"]")
				if c.change != nil {
					c.change(f)
				}
				commands, g := fakeKubelet(t, f, c.state, c.denial), gateOn(t, f)
				g.session.Common.Pod = "run"
				for range 2 { // the second check reads the result of the first
					observed, err := g.TakeCensus(t.Context())
					require.NoError(t, err)
					if action == precondition.Stop {
						err = CheckPlannedScaling(t.Context(), g.session, observed.NodeStates, precondition.Scaling, action, roster.Ordinals{0})
					} else {
						_, err = PlanRestart(t.Context(), g.session, observed, *observed.Get(0), RestartOptions{})
					}
					requireRefusal(t, err, c.refusal)
				}
				if c.request == "" {
					require.Empty(t, *commands)
				} else {
					require.Len(t, *commands, 1)
					require.Contains(t, (*commands)[0], c.request)
				}
			})
		}
	}
}

func requireRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, text)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
}

func TestARollbackNeedsNoInspection(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "without a permission", func(t *testing.T, f *steptest.Fake) {
		setPodSpec(t, f, "", "command: [/start.sh], volumeMounts: [{name: data, mountPath: /chain}]")
		commands := fakeKubelet(t, f, corev1.ContainerState{}, nil)
		f.RecordRestart(0).Pod = string(f.Validators[0].Pod.UID)
		require.NoError(t, gateOn(t, f).Stop(t.Context(), StopRequest{Purpose: precondition.Rollback, Nodes: roster.Ordinals{0}}))
		require.Len(t, f.DeletedPods, 1)
		require.Empty(t, *commands)
	})
}

func TestASettingThatDelaysTheStartRefusesARestart(t *testing.T) {
	t.Parallel()
	const volume = ", volumeMounts: [{name: data, mountPath: /chain}]"
	const chown, chownOnce = "securityContext: {fsGroup: 1},", "securityContext: {fsGroup: 1, fsGroupChangePolicy: OnRootMismatch},"
	for name, c := range map[string]struct {
		pod             string
		checkHeight     int
		inConfigMap     bool
		setup           time.Duration
		halted, isAlone bool
		refusal         string
	}{
		"a check of a few blocks":         {checkHeight: 10},
		"a check that outlasts the jail":  {checkHeight: 1000, refusal: "double_sign_check_height to 1000"},
		"a check on a halted chain":       {checkHeight: 10, halted: true, refusal: "double_sign_check_height to 10"},
		"a check in a pause of the chain": {checkHeight: 10, isAlone: true, refusal: "double_sign_check_height to 10"},
		"a check in a ConfigMap":          {checkHeight: 10, inConfigMap: true, halted: true, refusal: "entry config.toml of ConfigMap node"},
		"a short chown":                   {pod: chown, setup: time.Minute},
		"a chown that outlasts the jail":  {pod: chown, setup: 20 * time.Minute, refusal: "OnRootMismatch"},
		"a chown that is not repeated":    {pod: chownOnce, setup: 20 * time.Minute},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			container := fmt.Sprint("args: [start, --home, /chain, --consensus.double_sign_check_height=", c.checkHeight, "]")
			if c.inConfigMap {
				container = "args: [start, --home, /chain], envFrom: [{configMapRef: {name: node}}]"
				withConfig(fmt.Sprint("double_sign_check_height = ", c.checkHeight))(f)
			}
			setPodSpec(t, f, c.pod, container+volume)
			pod := f.Validators[0].Pod
			pod.Status.Conditions = append(pod.Status.Conditions,
				corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: pod.CreationTimestamp},
				corev1.PodCondition{Type: corev1.PodReadyToStartContainers, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(pod.CreationTimestamp.Add(c.setup))})
			if c.halted {
				f.LastBlock = steptest.LongPastHeight
			}
			if c.isAlone {
				f.Validators, f.Network.Status.Roster = f.Validators[:1], f.Network.Status.Roster[:1]
			}
			g := gateOn(t, f)
			_, err := PlanRestart(t.Context(), g.session, g.LastCensus, *g.LastCensus.Get(0), RestartOptions{})
			requireRefusal(t, err, c.refusal)
		})
	}
}

func TestAScaleDownIsRefusedIfGitOpsWouldDeleteTheClaim(t *testing.T) {
	t.Parallel()
	for tool, refusal := range map[string]string{"": "", "Flux": "whenScaled to Retain"} {
		steptest.Run(t, "applied by "+tool, func(t *testing.T, f *steptest.Fake) {
			f.Validators[4].DeletesClaimsWhenScaled, f.Validators[4].GitOps.Tool = true, tool
			g := gateOn(t, f)
			for _, purpose := range []precondition.Purpose{precondition.Scaling, precondition.Move} {
				requireRefusal(t, CheckPlannedScaling(t.Context(), g.session, g.LastCensus.NodeStates, purpose, precondition.Stop, roster.Ordinals{4}), refusal)
			}
		})
	}
}
