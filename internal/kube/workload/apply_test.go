package workload_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestALaterEditDoesNotPassForATemplateThatNeededNoRestoring(t *testing.T) {
	t.Parallel()
	fakeAPI := fake.NewClientset(&appsv1.ControllerRevision{
		ObjectMeta: metav1.ObjectMeta{Name: "proven", Namespace: "net"}, Data: runtime.RawExtension{Raw: []byte(`{"spec":{"template":{}}}`)},
	})
	generation, revision := int64(1), "proven"
	fakeAPI.PrependReactor("get", "statefulsets", func(k8stesting.Action) (bool, runtime.Object, error) {
		s := &appsv1.StatefulSet{}
		s.Generation, s.Status.ObservedGeneration, s.Status.UpdateRevision = generation, generation, revision
		generation, revision = 2, "edited"
		return true, s, nil
	})
	w := workload.NewSingle(&kube.Clients{Kube: fakeAPI, Namespace: "net"}, order("validator"))
	_, err := w.Apply(t.Context(), []workload.Update{{BaseRevision: "proven"}}, workload.WriteAuth{CheckLock: func(context.Context) error { return nil }})
	require.ErrorContains(t, err, "another writer has replaced the restored pod template")
}
