package gate

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestARegistryOutageKeepsOnlyAWorkingNodeRunning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy corev1.PullPolicy
		change func(*steptest.Validator)
		want   fault.Code
	}{
		"a validator that signs":     {corev1.PullAlways, func(*steptest.Validator) {}, fault.Refused},
		"one that starts from cache": {corev1.PullIfNotPresent, func(*steptest.Validator) {}, fault.OK},
		"a crashed validator":        {corev1.PullAlways, (*steptest.Validator).Crash, fault.OK},
		"a silent validator":         {corev1.PullAlways, func(v *steptest.Validator) { v.Signs = steptest.NeverSigns }, fault.OK},
	} {
		for _, purpose := range []precondition.Purpose{precondition.Restart, precondition.Rollback, precondition.Resync} {
			steptest.Run(t, string(purpose)+" of "+name, func(t *testing.T, f *steptest.Fake) {
				f.SetPodSpec(t, corev1.PodSpec{
					Containers: []corev1.Container{{
						Name: "node", Image: "r.example/chain:v1", ImagePullPolicy: c.policy,
						Args: []string{"start", "--home=/data"}, VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}},
					}},
					Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/srv"}}}},
				})
				f.FakeImagePulls(func(*corev1.Pod, corev1.Container) string { return "connection refused" })
				c.change(f.Validators[0])
				nodes := replacing(f, 0)
				g := gateOn(t, f)

				_, err := CheckImagePulls(t.Context(), g.session, g.LastCensus, restartcheck.Restart{Revision: steptest.Revision})
				require.Equal(t, c.want, fault.CodeOf(err), err)
				err = g.Stop(t.Context(), StopRequest{Purpose: purpose, Nodes: nodes})
				require.Equal(t, c.want, fault.CodeOf(err), err)
				require.Equal(t, c.want == fault.OK, len(f.DeletedPods) == 1)
				if err != nil {
					require.ErrorContains(t, err, "cannot pull image r.example/chain:v1")
				}
			})
		}
	}
}
