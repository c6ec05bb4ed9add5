package gate

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestAFailedReadOfTheNodeDoesNotPermitARestart(t *testing.T) {
	t.Parallel()
	for want, response := range map[fault.Code]error{
		fault.Transient: apierrors.NewServiceUnavailable("the API server is restarting"),
		fault.OK:        apierrors.NewForbidden(corev1.Resource("nodes"), "node-0", errors.New("the permission is optional")),
	} {
		client := fake.NewClientset()
		client.PrependReactor("get", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, response })
		s := &step.Session{Log: slog.New(slog.DiscardHandler), Now: time.Now}
		s.Clients = &kube.Clients{Kube: client}
		u := &workload.Units{Each: map[int]workload.Unit{0: {Pod: &corev1.Pod{Spec: corev1.PodSpec{NodeName: "node-0"}}}}}
		require.Equal(t, want, fault.CodeOf(RefuseNoReturn(t.Context(), s, u, 0, "")), response)
	}
}
