package gate

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// storeRevision stores a revision that mounts the Secrets of the first validators.
func storeRevision(t *testing.T, f *steptest.Fake, name string, validators int) {
	t.Helper()
	keys := &corev1.ProjectedVolumeSource{}
	for o := range validators {
		secret := corev1.LocalObjectReference{Name: fmt.Sprint("keys-", o)}
		keys.Sources = append(keys.Sources, corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: secret}})
	}
	var set appsv1.StatefulSet
	set.Spec.Template.Spec = corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: "node", Command: []string{"rollcall-node"},
			VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}, {Name: "keys", MountPath: "/secrets"}},
		}},
		Volumes: []corev1.Volume{
			{Name: "data", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/srv"}}},
			{Name: "keys", VolumeSource: corev1.VolumeSource{Projected: keys}},
		},
	}
	raw, err := json.Marshal(set)
	require.NoError(t, err)
	require.NoError(t, f.Kube.Tracker().Add(&appsv1.ControllerRevision{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: f.Network.Namespace}, Data: runtime.RawExtension{Raw: raw},
	}))
}

func TestATemplateThatLacksTheKeyOfAMemberIsNotDeployed(t *testing.T) {
	t.Parallel()
	const pending = "pending"
	setUp := func(t *testing.T, f *steptest.Fake) *Gate {
		t.Helper()
		storeRevision(t, f, steptest.Revision, 5)
		storeRevision(t, f, pending, 4)
		for _, v := range f.Validators {
			v.TemplateRevision = pending
		}
		return gateOn(t, f)
	}
	steptest.Run(t, "by a roll", func(t *testing.T, f *steptest.Fake) {
		g := setUp(t, f)
		_, err := PlanRestart(t.Context(), g.session, g.LastCensus, *g.LastCensus.Get(4), RestartOptions{UseCurrentTemplate: true})
		require.ErrorContains(t, err, "does not mount the key in Secret keys-4")
		require.Equal(t, fault.Refused, fault.CodeOf(err))

		_, err = PlanRestart(t.Context(), g.session, g.LastCensus, *g.LastCensus.Get(4), RestartOptions{})
		require.NoError(t, err, "the running revision has the key")
	})
	steptest.Run(t, "at the height of an upgrade", func(t *testing.T, f *steptest.Fake) {
		g := setUp(t, f)
		x := precondition.Subject{Session: g.session, Ordinal: 4, Purpose: precondition.Upgrade, Action: precondition.Replace, NodeStates: g.LastCensus.NodeStates, Revision: pending}
		require.ErrorContains(t, precondition.CheckAll(t.Context(), x), "does not mount the key in Secret keys-4")
		x.Ordinal = 3
		require.NoError(t, precondition.CheckAll(t.Context(), x))
	})
}

func TestAScaleUpStartsNoPodWithoutItsKey(t *testing.T) {
	t.Parallel()
	for template, next := range map[string]string{steptest.Revision: "mount Secret keys-4", "pending": "deploy it first: kubectl rollcall roll"} {
		steptest.Run(t, template, func(t *testing.T, f *steptest.Fake) {
			storeRevision(t, f, steptest.Revision, 4)
			storeRevision(t, f, "pending", 5)
			s, scaler := f.Session(t), &steptest.ScaleRecorder{}
			s.Workload = scaler
			set := &appsv1.StatefulSet{Status: appsv1.StatefulSetStatus{CurrentRevision: steptest.Revision, UpdateRevision: template}}
			set.Spec.Replicas = new(int32(3))
			set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))}

			_, err := Scale(t.Context(), s, workload.NodeStatesOf(s.Layout, set), s.DesiredValidators)
			require.ErrorContains(t, err, "validator-4 is not started")
			require.ErrorContains(t, err, next)
			require.Equal(t, roster.Ordinals{0, 1, 2, 3}, scaler.Pods)
		})
	}
}
