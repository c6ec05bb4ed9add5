package restartcheck

import (
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// fakeNodeResponse is the body of a response of rollcall-node; empty for a version without the path.
type fakeNodeResponse string

func (r fakeNodeResponse) DoRaw(context.Context) ([]byte, error) {
	if r == "" {
		return nil, errors.New("404 page not found")
	}
	return []byte(r), nil
}

func (r fakeNodeResponse) Stream(context.Context) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(string(r))), nil
}

func TestOnlyAnEditOfTheNodeSettingsNeedsARoll(t *testing.T) {
	t.Parallel()
	const container = "command: [rollcall-node], volumeMounts: [{name: settings, mountPath: /settings}]"
	atStart := map[string]string{"app.toml": "a = 1", "genesis.yaml": "staking: {}", nodeapi.SyncModeEntry: "fastest", nodeapi.PeerEntry("v-4"): "id@host:1"}
	reported := fakeNodeResponse(nodeapi.SettingsDigest(atStart))
	for name, scene := range map[string]struct {
		edit     map[string]string
		response fakeNodeResponse
		stale    bool
	}{
		"genesis.yaml":                {map[string]string{"genesis.yaml": "gov: {}"}, reported, false},
		"a label":                     {nil, reported, false},
		"app.toml":                    {map[string]string{"app.toml": "a = 2"}, reported, true},
		"app.toml and genesis.yaml":   {map[string]string{"app.toml": "a = 2", "genesis.yaml": "gov: {}"}, reported, true},
		"a file that a setting names": {map[string]string{"oracle.json": "{}"}, reported, true},
		"a node that does not report": {map[string]string{"app.toml": "a = 2"}, "", true},
		"it needs no restart either":  {map[string]string{"genesis.yaml": "gov: {}"}, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, client := checkerOf(t, container, container)
			for _, unit := range c.NodeStates.ByOrdinal {
				unit.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			}
			settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: nodeapi.SettingsConfigMap}, Data: maps.Clone(atStart)}
			c.Network.Status.ConfigMaps = []v1alpha1.ConfigMapStatus{{Name: settings.Name, Contents: configmaps.Contents{{Digest: configmaps.Digest(settings)}}}}
			maps.Copy(settings.Data, scene.edit)
			require.NoError(t, client.Tracker().Add(settings))
			client.PrependProxyReactor("pods", func(clienttesting.Action) (bool, rest.ResponseWrapper, error) { return true, scene.response, nil })
			require.Equal(t, scene.stale, len(c.StaleSettings(t.Context())) > 0)
		})
	}
}

func TestSettingsWithWhichANodeHasFailedAreNotSpread(t *testing.T) {
	t.Parallel()
	const container = "command: [rollcall-node], volumeMounts: [{name: settings, mountPath: /settings}]"
	for name, scene := range map[string]struct {
		exitCode, exitedAt int
		ready              corev1.ConditionStatus
		message, advice    string
	}{
		"it crashes":                {1, 300, corev1.ConditionFalse, "failed with the last change of ConfigMap chain-settings: Error: unknown flag", "fix or revert ConfigMap chain-settings"},
		"it has fallen back":        {nodeapi.ExitCodeBadSettings, 300, corev1.ConditionTrue, "returned to the previous settings", "fix or revert ConfigMap chain-settings"},
		"it failed before the edit": {nodeapi.ExitCodeBadSettings, 150, corev1.ConditionTrue, "may run older settings", "run: kubectl rollcall roll"},
	} {
		c, client := checkerOf(t, container, container)
		healthy, failed := c.NodeStates.ByOrdinal[0], c.NodeStates.ByOrdinal[0]
		running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Unix(100, 0)}}
		healthy.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "node", State: running}}
		failed.Pod = healthy.Pod.DeepCopy()
		failed.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: scene.ready}}
		failed.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			ExitCode: int32(scene.exitCode), FinishedAt: metav1.Unix(int64(scene.exitedAt), 0), Message: "Error: unknown flag",
		}
		c.NodeStates.ByOrdinal = map[int]workload.NodeState{0: healthy, 1: failed}
		failed.Pod.CreationTimestamp = metav1.Unix(int64(scene.exitedAt), 0)
		settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: nodeapi.SettingsConfigMap}, Data: map[string]string{"app.toml": "a = 2"}}
		c.Network.Status.ConfigMaps = []v1alpha1.ConfigMapStatus{{Name: settings.Name, Contents: configmaps.Contents{
			{Digest: configmaps.Digest(settings), After: new(metav1.Unix(200, 0))}, {Digest: "earlier"},
		}}}
		require.NoError(t, client.Tracker().Add(settings))
		client.PrependProxyReactor("pods", func(clienttesting.Action) (bool, rest.ResponseWrapper, error) { return true, fakeNodeResponse(""), nil })

		stale := c.StaleSettings(t.Context())
		require.Len(t, stale, 1, name)
		require.Contains(t, stale[0].String(), scene.message, name)
		require.Contains(t, stale[0].Advice().String(), scene.advice, name)
		require.Equal(t, scene.exitedAt < 200, strings.HasSuffix(stale[0].Advice().String(), "roll --outdated"), "%s: the healthy node is restarted", name)
	}
}
