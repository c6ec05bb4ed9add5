package restorejob_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func statefulSet(command ...string) *appsv1.StatefulSet {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "alice"}}
	set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "home"}}}
	set.Spec.Template.Spec = corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(1025))},
		Volumes:         []corev1.Volume{{Name: "keys", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "alice"}}}},
		Containers: []corev1.Container{{
			Name: "node", Command: command, VolumeMounts: []corev1.VolumeMount{{Name: "home", MountPath: "/chain"}, {Name: "keys", MountPath: "/chain/config/keys"}},
		}},
	}
	return set
}

func TestTheHomeDirectoryIsNeverGuessed(t *testing.T) {
	t.Parallel()
	for _, command := range [][]string{{"simd", "start", "--home", "/chain"}, {"simd", "--home=/chain/"}, {"sh", "-c", `exec simd start --home "/chain"`}} {
		home, err := restorejob.Home(statefulSet(command...), "")
		require.NoError(t, err, command)
		require.Equal(t, "/chain", home)
	}
	for _, command := range [][]string{{"simd", "start"}, {"simd", "--home", "/$(CHAIN)"}, {"simd", "--home", "/chain2"}} {
		_, err := restorejob.Home(statefulSet(command...), "")
		require.Equal(t, fault.Config, fault.CodeOf(err), command)
	}
}

func TestTheJobGetsTheClaimAndNoSecret(t *testing.T) {
	t.Parallel()
	own := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "argoexec"}, {Image: "rollcall", Env: []corev1.EnvVar{{Name: "ROLLCALL_POD"}}}}}}
	job, err := restorejob.New(statefulSet(), own, "/chain", nodeapi.Resync{ID: "1", Snapshot: "https://example.com/$(NAME)"})
	require.NoError(t, err)
	pod := job.Spec.Template.Spec
	require.Len(t, pod.Volumes, 1)
	require.Equal(t, "home-alice-0", pod.Volumes[0].PersistentVolumeClaim.ClaimName)
	require.False(t, *pod.AutomountServiceAccountToken)
	require.Equal(t, "rollcall", pod.Containers[0].Image)
	require.Contains(t, pod.Containers[0].Env[0].Value, "$$(NAME)")
}
