package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// The API server is a fake.
func TestTheAdviceForAPodThatWaitsForItsImage(t *testing.T) {
	t.Parallel()
	secret := []corev1.LocalObjectReference{{Name: "registry"}}
	pod := func(name, account, image string, secrets ...corev1.LocalObjectReference) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"rollcall.dev/network": "net"}},
			Spec:       corev1.PodSpec{ServiceAccountName: account, ImagePullSecrets: secrets},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
				{Image: image, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "not found"}}},
			}},
		}
	}
	signing := pod("validator-0", "default", "proxy:v1")
	signing.Status.ContainerStatuses = append(signing.Status.ContainerStatuses,
		corev1.ContainerStatus{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}})
	for name, c := range map[string]struct {
		objects  []runtime.Object
		fix, not string
	}{
		"the pods of a new devnet": {
			objects: []runtime.Object{pod("genesis-a", "genesis", "r.example/rollcall:v1"), pod("validator-0", "default", "r.example/node:v1")},
			fix:     `registry r.example responds.*patch serviceaccount default genesis -p .*delete pod genesis-a validator-0`, not: "rollcall-restore",
		},
		"a pod that is older than its account's secret": {
			objects: []runtime.Object{
				pod("watch-a", "rollcall-watch", "r.example/rollcall:v1"), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "registry"}},
				&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "rollcall-watch"}, ImagePullSecrets: secret},
			},
			fix: "delete pod watch-a", not: "patch",
		},
		"a pod whose secret is missing": {
			objects: []runtime.Object{pod("validator-0", "default", "chain:v1", secret...)},
			fix:     "create secret docker-registry registry .*registry docker.io responds", not: "patch|delete",
		},
		"a digest that the registry lacks": {objects: []runtime.Object{pod("run", "rollcall", "r.example/rollcall@sha256:aa")}, fix: "--preserve-digests", not: "default"},
		"the sidecar of a running node":    {objects: []runtime.Object{signing}, fix: "patch serviceaccount default", not: "delete"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := &examination{session: &step.Session{}, network: &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "net"}}}
			x.session.Clients = &kube.Clients{Kube: fake.NewClientset(c.objects...)}
			x.checkImagePulls(t.Context())
			require.Equal(t, diag.Failed, x.checks[0].Severity)
			require.Regexp(t, c.fix, x.checks[0].Advice.String())
			require.NotRegexp(t, c.not, x.checks[0].Advice.String())
		})
	}
}
