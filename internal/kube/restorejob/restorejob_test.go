package restorejob_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/restorejob"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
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

var own = &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "argoexec"}, {Image: "rollcall", Env: []corev1.EnvVar{{Name: "ROLLCALL_POD"}}}}}}

// fakeAPI serves JSON by the last element of the path, and forbids every other request.
func fakeAPI(t *testing.T, objects map[string]string) *kube.Clients {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		object, ok := objects[path.Base(r.URL.Path)]
		if !ok {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, object)
	}))
	t.Cleanup(s.Close)
	c, err := kube.New(&rest.Config{Host: s.URL}, "test")
	require.NoError(t, err)
	return c
}

func listedPod() *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "alice-0"}, Spec: corev1.PodSpec{NodeName: "a", Containers: []corev1.Container{{Name: "node"}}}}
}

var inChain = v1alpha1.ResyncRequest{Home: "/chain"}

func podOf(t *testing.T, set *appsv1.StatefulSet, planned v1alpha1.ResyncRequest) corev1.PodSpec {
	t.Helper()
	job, err := restorejob.New(set, own, planned, nodeapi.ResyncRequest{ID: "1", SnapshotURL: "https://example.com/$(NAME)"})
	require.NoError(t, err)
	return job.Spec.Template.Spec
}

func TestTheHomeDirectoryIsNeverGuessed(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"simd --home=/chain/":              "/chain",
		`exec simd start --home "$HOME"`:   "/chain",
		"simd start --home $(NESTED)":      "/chain/.simd",
		"simd start":                       "/chain/visor",
		"H=/chain/a; simd start --home $H": "/chain/a",
		"set -e\nexport APP_HOME=\"$HOME/a\"\nsimd start --home ${APP_HOME}": "/chain/a",
		"simd --home /$(CHAIN)":                          "",
		"H=/chain/a; H=/chain/b; simd start --home $H":   "",
		"test -d /a || H=/chain/a; simd start --home $H": "",
		"H=/chain/$H; simd start --home $H":              "",
		"HOME=/chain/a; simd start --home $HOME":         "",
	} {
		set := statefulSet("sh", "-c", script)
		set.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "HOME", Value: "/chain"}, {Name: "NESTED", Value: "$(HOME)/.simd"}, {Name: "DAEMON_HOME", Value: "$(HOME)/visor"}}
		p, err := restorejob.CompleteRequest(t.Context(), nil, set, nil, v1alpha1.ResyncRequest{})
		require.Equal(t, want, p.Home, script)
		require.Equal(t, want == "", errors.Is(err, restorejob.ErrNeedsFlag), script)
	}
	_, err := restorejob.CompleteRequest(t.Context(), nil, statefulSet("simd", "start"), nil, v1alpha1.ResyncRequest{})
	require.ErrorIs(t, err, restorejob.ErrNeedsFlag)
}

func TestAllMissingFlagsAreNamedAtOnce(t *testing.T) {
	t.Parallel()
	set := statefulSet("simd", "start")
	set.Spec.Template.Spec.SecurityContext = nil
	_, err := restorejob.CompleteRequest(t.Context(), nil, set, nil, v1alpha1.ResyncRequest{})
	require.ErrorIs(t, err, restorejob.ErrNeedsFlag)
	require.Regexp(t, "--home DIR.*--run-as UID", fault.Describe(err).Advice().String())
}

func TestTheJobGetsTheClaimAndNoSecret(t *testing.T) {
	t.Parallel()
	set := statefulSet()
	template := &set.Spec.Template.Spec
	template.PriorityClassName, template.Affinity = "high", &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}, PodAffinity: &corev1.PodAffinity{}}
	pod := podOf(t, set, inChain)
	require.Len(t, pod.Volumes, 2)
	require.Equal(t, "home-alice-0", pod.Volumes[0].PersistentVolumeClaim.ClaimName)
	require.Equal(t, "rollcall-ca", pod.Volumes[1].ConfigMap.Name)
	require.False(t, *pod.AutomountServiceAccountToken)
	require.Equal(t, "high", pod.PriorityClassName)
	require.Equal(t, &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}}, pod.Affinity)
	require.Equal(t, "rollcall", pod.Containers[0].Image)
	require.Contains(t, pod.Containers[0].Env[0].Value, "$$(NAME)")
	require.Len(t, pod.Containers[0].EnvFrom, 1)
	require.Equal(t, "rollcall-settings", pod.Containers[0].EnvFrom[0].ConfigMapRef.Name)
}

func TestTheMountsOfTheJob(t *testing.T) {
	t.Parallel()
	with := func(mounts ...corev1.VolumeMount) *appsv1.StatefulSet {
		set := statefulSet()
		template := &set.Spec.Template.Spec
		template.Volumes = append(template.Volumes, corev1.Volume{Name: "config", VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{}}})
		template.Containers[0].VolumeMounts = mounts
		return set
	}
	home, data := corev1.VolumeMount{Name: "home", MountPath: "/chain"}, corev1.VolumeMount{Name: "home", MountPath: "/chain/data/", SubPath: "d"}
	config := corev1.VolumeMount{Name: "config", MountPath: "/chain/config"}
	c := podOf(t, with(config, data), inChain).Containers[0]
	require.Equal(t, []corev1.VolumeMount{data, config}, c.VolumeMounts[:len(c.VolumeMounts)-1])
	require.Contains(t, c.Env[0].Value, "dataOnly")
	c = podOf(t, with(home, data, corev1.VolumeMount{Name: "keys", MountPath: "/chain/config"}), inChain).Containers[0]
	require.Equal(t, []corev1.VolumeMount{data, home}, c.VolumeMounts[:len(c.VolumeMounts)-1])
	require.NotContains(t, c.Env[0].Value, "dataOnly")

	for want, set := range map[string]*appsv1.StatefulSet{
		"holds /chain/data":  with(corev1.VolumeMount{Name: "home", MountPath: "/chain2"}),
		"subPathExpr":        with(corev1.VolumeMount{Name: "home", MountPath: "/chain", SubPathExpr: "$(POD)"}),
		"a mount of its own": with(home, corev1.VolumeMount{Name: "home", MountPath: "/chain/data/application.db"}),
	} {
		_, err := restorejob.CompleteRequest(t.Context(), nil, set, nil, inChain)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}

func TestTheUserOfAPodWithoutRunAsUser(t *testing.T) {
	t.Parallel()
	set, pod := statefulSet(), listedPod()
	set.Spec.Template.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsNonRoot: new(true)}
	user := func(stored string, given *int64) (int64, error) {
		p, err := restorejob.CompleteRequest(t.Context(), fakeAPI(t, map[string]string{pod.Name: stored}), set, pod, v1alpha1.ResyncRequest{Home: "/chain", RunAsUser: given})
		if err != nil {
			return -1, err
		}
		c := podOf(t, set, p.ResyncRequest).Containers[0]
		require.Contains(t, c.Env[0].Value, "checkOwner")
		return *c.SecurityContext.RunAsUser, nil
	}
	_, err := user("{}", nil)
	require.ErrorIs(t, err, restorejob.ErrNeedsFlag)
	_, err = user("{}", new(int64(0)))
	require.ErrorContains(t, err, "runAsNonRoot")
	admitted, _ := user(`{"spec":{"securityContext":{"runAsUser":7}}}`, nil)
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", User: &corev1.ContainerUser{Linux: &corev1.LinuxContainerUser{UID: 8}}}}
	reported, _ := user("{}", nil)
	given, _ := user("{}", new(int64(9)))
	require.Equal(t, []int64{7, 8, 9}, []int64{admitted, reported, given})
}

func TestAHostPathStaysOnItsKubernetesNode(t *testing.T) {
	t.Parallel()
	set := statefulSet()
	set.Spec.VolumeClaimTemplates = nil
	set.Spec.Template.Spec.Volumes[0] = corev1.Volume{Name: "home", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/mnt"}}}
	one := fakeAPI(t, map[string]string{"nodes": `{"items":[{"metadata":{"name":"a"}}]}`})
	two := fakeAPI(t, map[string]string{"nodes": `{"items":[{"metadata":{"name":"a"}},{"metadata":{"name":"b"}}]}`})

	p, err := restorejob.CompleteRequest(t.Context(), one, set, listedPod(), inChain)
	require.NoError(t, errors.Join(err, p.VolumeWarning))
	terms := podOf(t, set, p.ResyncRequest).Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	require.Equal(t, []string{"a"}, terms[0].MatchFields[0].Values)
	p, err = restorejob.CompleteRequest(t.Context(), fakeAPI(t, nil), set, listedPod(), inChain)
	require.NoError(t, err)
	require.ErrorContains(t, p.VolumeWarning, "cannot be listed")
	_, err = restorejob.CompleteRequest(t.Context(), two, set, listedPod(), inChain)
	require.ErrorContains(t, err, "nodeSelector")
	_, err = restorejob.CompleteRequest(t.Context(), one, set, nil, inChain)
	require.ErrorContains(t, err, "nodeSelector")

	set.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "a"}
	p, err = restorejob.CompleteRequest(t.Context(), two, set, nil, inChain)
	require.NoError(t, errors.Join(err, p.VolumeWarning))
	require.Equal(t, set.Spec.Template.Spec.NodeSelector, podOf(t, set, p.ResyncRequest).NodeSelector)
}

func TestAStatefulSetThatDeletesItsClaimsIsNotStopped(t *testing.T) {
	t.Parallel()
	set := statefulSet()
	require.NoError(t, restorejob.CheckScaleToZero(&workload.NodeStates{}, 0, set))
	byFlux := workload.NodeState{Settings: workload.Settings{DeletesClaimsWhenScaled: true, GitOps: workload.GitOpsState{Tool: "Flux"}}}
	require.ErrorContains(t, restorejob.CheckScaleToZero(&workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: byFlux}}, 0, set), "would delete its claims")
}
