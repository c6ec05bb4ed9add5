package acquirelock

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func at(second int) metav1.Time {
	return metav1.NewTime(time.Date(2026, 1, 1, 0, 0, second, 0, time.UTC))
}

// requestingFive returns, at second 50, the session of a scale-up to 5 in a Workflow that was created at second 10. Its node
// "w[1].call" was reached at second 30. The API server is a fake. versions has the objects' first resource versions, by UID.
func requestingFive(versions map[string]string) *step.Session {
	workflow := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "argoproj.io/v1alpha1", "kind": "Workflow", "metadata": map[string]any{"name": "w", "namespace": "ns"},
		"status": map[string]any{"nodes": map[string]any{"id": map[string]any{"name": "w[1].call", "startedAt": at(30).Format(time.RFC3339)}}},
	}}
	workflow.SetCreationTimestamp(at(10))
	client := fake.NewClientset()
	client.PrependReactor("list", "events", func(action k8stesting.Action) (bool, runtime.Object, error) {
		list := &eventsv1.EventList{}
		listing, _ := action.(k8stesting.ListAction)
		if uid, _ := listing.GetListRestrictions().Fields.RequiresExactMatch("regarding.uid"); versions[uid] != "" {
			for _, version := range []string{"5000", versions[uid]} {
				list.Items = append(list.Items, eventsv1.Event{Regarding: corev1.ObjectReference{ResourceVersion: version}})
			}
		}
		return true, list, nil
	})
	s := &step.Session{
		Common:            step.Common{Operation: operation.ScaleUp, Wanted: 5, RunKind: "Workflow", RunName: "w", RunUID: "own", User: "ann"},
		DesiredValidators: roster.Ordinals{0, 1, 2, 3, 4}, Now: func() time.Time { return at(50).Time }, Log: slog.New(slog.DiscardHandler),
	}
	s.Clients = &kube.Clients{Kube: client, Dynamic: dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), workflow), Namespace: "ns"}
	s.Network = &v1alpha1.ValidatorNetwork{Spec: v1alpha1.ValidatorNetworkSpec{Validators: 4}, Status: v1alpha1.ValidatorNetworkStatus{Wanted: 4}}
	return s
}

func TestTheNewestRequestDecides(t *testing.T) {
	t.Parallel()
	asCall := func(s *step.Session) { s.Common.RunUID, s.Common.RunNode = "own/id", "w[1].call" }
	editedAt := func(second int) func(*step.Session) {
		return func(s *step.Session) {
			s.Network.Spec.Wanted = 6
			s.Network.ManagedFields = []metav1.ManagedFieldsEntry{
				{Manager: "kubectl", Subresource: "scale", Time: new(at(second)), FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:wanted":{}}}`)},
			}
		}
	}
	const later = "job other of bob has requested 4 validators later"
	for name, c := range map[string]struct {
		second   int // of another request for 4
		versions map[string]string
		change   func(*step.Session)
		refusal  string
		newest   string // the UID in status.lastRequest afterwards
	}{
		"a newer run":                   {second: 9, newest: "own"},
		"an older run":                  {second: 11, refusal: later},
		"an older run for that count":   {second: 11, change: func(s *step.Session) { s.Network.Status.LastRequest.Validators = 5 }, newest: "other"},
		"newer within the second":       {second: 10, versions: map[string]string{"own": "100", "other": "99"}, newest: "own"},
		"older within the second":       {second: 10, versions: map[string]string{"own": "99", "other": "100"}, refusal: later},
		"an unknown order":              {second: 10, versions: map[string]string{"own": "100"}, refusal: "4 validators in the same second"},
		"a step that is reached later":  {second: 20, change: asCall, newest: "own/id"},
		"a step that has waited":        {second: 40, change: asCall, refusal: later},
		"a later edit of the count":     {second: 9, change: editedAt(11), refusal: "kubectl scale has requested 6 validators later"},
		"an earlier edit of the count":  {second: 8, change: editedAt(9), newest: "own"},
		"a run for the desired count":   {second: 11, change: func(s *step.Session) { s.Common.Wanted = 0 }, newest: "other"},
		"a roll":                        {second: 11, change: func(s *step.Session) { s.Common.Operation = operation.Roll }, newest: "other"},
		"a removal, which is a request": {second: 11, change: func(s *step.Session) { s.Common.Operation = operation.Remove }, newest: "own"},
		"argo retry of a step": {second: 20, refusal: later, change: func(s *step.Session) {
			asCall(s)
			s.Network.Status.History = []v1alpha1.Operation{{Run: v1alpha1.RunReference{UID: "own/id"}, StartedAt: new(at(15))}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := requestingFive(c.versions)
			s.Network.Status.LastRequest = &v1alpha1.CountRequest{Validators: 4, Time: at(c.second), By: "job other of bob", RunUID: "other"}
			if c.change != nil {
				c.change(s)
			}
			newest, err := admitRequest(t.Context(), s)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				require.Equal(t, fault.Refused, fault.CodeOf(err))
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.newest, newest.RunUID)
		})
	}
}
