package step_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestAWaitOutlastsTheDenialsOfAStartingAPIServer(t *testing.T) {
	t.Parallel()
	pods := corev1.Resource("pods")
	forbidden := apierrors.NewForbidden(pods, "a", errors.New(`User "rollcall" cannot get resource "pods"`))
	type answers = []*apierrors.StatusError // nil is success; the last one repeats
	for name, c := range map[string]struct {
		answers  answers
		code     fault.Code
		requests int
	}{
		"403 for a moment":                  {answers{nil, forbidden, forbidden, nil}, fault.OK, 4},
		"401 for a moment":                  {answers{nil, apierrors.NewUnauthorized("no"), nil}, fault.OK, 3},
		"each restart gets its own minute":  {answers{nil, forbidden, forbidden, forbidden, forbidden, apierrors.NewTimeoutError("no", 0), forbidden, forbidden, forbidden, forbidden, nil}, fault.OK, 11},
		"a permission that was never there": {answers{forbidden}, fault.Config, 1},
		"a permission that was revoked":     {answers{nil, forbidden}, fault.Config, 8},
		"a refusal by an admission rule":    {answers{nil, apierrors.NewForbidden(pods, "a", errors.New("policy denied request"))}, fault.Config, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			fakeAPIServer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				denial := c.answers[min(int(requests.Add(1)), len(c.answers))-1]
				if denial == nil {
					_, _ = w.Write([]byte(`{"kind":"Pod","apiVersion":"v1"}`))
					return
				}
				status := denial.Status()
				status.Kind, status.APIVersion = "Status", "v1"
				w.WriteHeader(int(status.Code))
				_ = json.NewEncoder(w).Encode(status)
			}))
			defer fakeAPIServer.Close()
			s, err := step.Connect("test", step.Common{}, &rest.Config{Host: fakeAPIServer.URL}, "ns", slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			s.Now = func() time.Time { return time.Unix(10*requests.Load(), 0) }
			err = s.Wait(t.Context(), "a pod", time.Hour, time.Millisecond, func(ctx context.Context) (step.PollResult, error) {
				_, err := s.Clients.Kube.CoreV1().Pods("ns").Get(ctx, "a", metav1.GetOptions{})
				return step.DoneIf(requests.Load() > 1, "the second answer"), kube.WrapAPIError(err, "get", "pods", "ns", "a")
			})
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			require.EqualValues(t, c.requests, requests.Load())
		})
	}
}
