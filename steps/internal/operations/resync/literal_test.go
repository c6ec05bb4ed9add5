package resync

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func addRollcallNode(t *testing.T, f *steptest.Fake) {
	t.Helper()
	var set appsv1.StatefulSet
	require.NoError(t, yaml.UnmarshalStrict([]byte(`{metadata: {name: validator, namespace: test}, spec: {template: {spec: {
  containers: [{name: node, command: [rollcall-node], volumeMounts: [{name: settings, mountPath: /settings}]}],
  volumes: [{name: settings, configMap: {name: chain-settings}}]}}}}`), &set))
	require.NoError(t, f.Kube.Tracker().Add(&set))
	require.NoError(t, f.Kube.Tracker().Add(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "chain-settings", Namespace: "test"}}))
	f.Validators[2].Pod.Spec.Containers[0].Command = []string{"rollcall-node"}
}

func TestALiteralURL(t *testing.T) {
	t.Parallel()
	const address = "https://ann:s3cret@example.com/s3cret.tar?token=s3cret"
	steptest.Run(t, "gets a warning that omits it", func(t *testing.T, f *steptest.Fake) {
		var log strings.Builder
		s := f.Session(t, "validator-2")
		s.Log = slog.New(slog.NewTextHandler(&log, nil))
		_, err := checkRequest(s, Source{Snapshot: address}, true)
		require.NoError(t, err)
		require.Contains(t, log.String(), "Secret rollcall-snapshots")
		require.NotContains(t, log.String(), "s3cret")
	})
	steptest.Run(t, "reaches a later run without the status", func(t *testing.T, f *steptest.Fake) {
		addRollcallNode(t, f)
		ctx, s := t.Context(), f.Session(t, "validator-2")
		g := gate.New(s, steptest.Patience)
		first, later := &nodeReplacer{&resyncer{g, s, address}, 2}, &nodeReplacer{&resyncer{g, s, ""}, 2}
		require.NoError(t, first.begin(ctx, 2, v1alpha1.ResyncRequest{Snapshot: address}))
		require.Equal(t, "https://example.com/...", g.Pending(2).Resync.Snapshot)
		_, err := later.fullRequest(ctx)
		require.ErrorAs(t, err, new(revertError), "the request is not written yet")

		request, err := first.fullRequest(ctx)
		require.NoError(t, err)
		require.NoError(t, first.write(ctx, new(request.Encode())))
		request, err = later.fullRequest(ctx)
		require.NoError(t, err)
		require.Equal(t, address, request.Snapshot)

		stopped := f.Validators[2].Unit
		stopped.Pod = nil
		for other, want := range map[string]bool{address: true, address + "2": false, "": false} {
			continues, err := later.continues(ctx, 2, stopped, v1alpha1.ResyncRequest{Snapshot: other})
			require.NoError(t, err)
			require.Equal(t, want, continues, other)
		}
	})
}
