package nodepod

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

func TestRequireSnapshots(t *testing.T) {
	t.Parallel()
	logs := map[string]string{
		"offers":   `{"msg":"node prepared","snapshotInterval":100}`,
		"disabled": `{"msg":"node prepared","snapshotInterval":0}`,
		"joined":   `{"msg":"node prepared","snapshotInterval":0,"joined":true}`,
		"rotated":  "INF committed state",
	}
	fakeAPI := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, logs[path.Base(path.Dir(r.URL.Path))])
	}))
	t.Cleanup(fakeAPI.Close)
	clients := &kube.Clients{Kube: kubernetes.NewForConfigOrDie(&rest.Config{Host: fakeAPI.URL, QPS: -1}), Namespace: "test"}
	for other, want := range map[string]string{
		"offers": "", "joined": "", "rotated": "", "disabled": "the settings of disabled, disabled disable them",
	} {
		var pods []*corev1.Pod
		for _, name := range []string{"disabled", other} {
			pods = append(pods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Command: []string{"/x/rollcall-node", "run"}}}}})
		}
		if err := RequireSnapshots(t.Context(), clients, pods); want == "" {
			require.NoError(t, err, other)
		} else {
			require.ErrorContains(t, err, want)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
		}
	}
}

func TestSettingsConfigMap(t *testing.T) {
	t.Parallel()
	c := corev1.Container{Name: "node", Command: []string{"rollcall-node", "run", "--settings", "/etc/chain", "--", "gaiad", "--settings=/other"}, VolumeMounts: []corev1.VolumeMount{{Name: "a", MountPath: "/etc/chain"}}}
	source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "mine"}}
	pod := corev1.PodSpec{Volumes: []corev1.Volume{{Name: "a", VolumeSource: corev1.VolumeSource{ConfigMap: source}}}}
	name, err := SettingsConfigMap(pod, c)
	require.NoError(t, err)
	require.Equal(t, "mine", name)

	source.Items = []corev1.KeyToPath{{Key: "app.toml", Path: "app.toml"}}
	_, err = SettingsConfigMap(pod, c)
	require.EqualError(t, err, "container node does not mount a whole ConfigMap at /etc/chain", "a request would never arrive")
}

func TestAScriptThatOnlyMentionsRollcallNodeDoesNotRunIt(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]bool{
		"exec /rollcall/rollcall-node run -- gaiad start":   true,
		"# start\n\"$DIR/rollcall-node\" \\\n run -- gaiad": true,
		"NODE=/bin/rollcall-node; $NODE run -- gaiad":       true,
		"# rollcall-node run -- gaiad start\ngaiad start":   false,
		"gaiad start # without rollcall-node":               false,
		"gaiad start --moniker rollcall-node-1":             false,
		"gaiad start --home /rollcall-node/home":            false,
	} {
		require.Equal(t, want, UsesWrapper(corev1.Container{Command: []string{"sh", "-c", script}}), script)
	}
}

func TestAnOutdatedWrapperIsRefused(t *testing.T) {
	t.Parallel()
	require.NoError(t, CheckWrapper("a", nil))
	require.NoError(t, CheckWrapper("a", nodeapi.ParseReports(`{"msg":"node prepared","reverts":true}`).Prepared))
	require.ErrorContains(t, CheckWrapper("a", nodeapi.ParseReports(`{"msg":"node prepared"}`).Prepared), "update the rollcall-node image")
}
