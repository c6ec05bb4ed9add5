package readiness

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestARunReportsOnceThatAReplayFollowsAFailedStateSync(t *testing.T) {
	t.Parallel()
	for failure, warnings := range map[string]int{"no witnesses connected": 1, "": 0} {
		api := fake.NewClientset()
		api.PrependReactor("get", "pods/log", func(k8stesting.Action) (bool, runtime.Object, error) {
			return true, &runtime.Unknown{Raw: fmt.Appendf(nil, `{"msg":%q,"failedSync":%q}`, nodeapi.PreparedMessage, failure)}, nil
		})
		var log bytes.Buffer
		session := &step.Session{}
		session.Clients, session.Log = &kube.Clients{Kube: api}, slog.New(slog.NewTextHandler(&log, nil))
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Command: []string{"/rollcall/rollcall-node", "run"}}}}}
		tracker, start := slowStartTracker{session: session}, &slowStart{}
		for range 2 {
			tracker.reportFailedSync(t.Context(), pod, start)
			start.recordBlockSync(catchUpSample{})
		}
		require.Equal(t, warnings, strings.Count(log.String(), "replays the blocks, because its state sync has failed"), log.String())
		require.Contains(t, log.String(), failure)
	}
}
