package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestTheStrategyStaysOwnedWhileNothingElseMarksTheOverride(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		strategy     appsv1.StatefulSetUpdateStrategyType
		marked, want workload.OnDeleteReason
		owned        bool
	}{
		"RollingUpdate":                   {strategy: "RollingUpdate"},
		"OnDelete with the annotation":    {strategy: "OnDelete", marked: workload.OnDeleteForPin, want: workload.OnDeleteForPin},
		"OnDelete without the annotation": {strategy: "OnDelete", want: workload.OnDeleteForRestart, owned: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "validator", Namespace: "net"}}
			s.Spec.UpdateStrategy.Type, s.Annotations = c.strategy, map[string]string{workload.OnDeleteAnnotation: string(c.marked)}
			s.ManagedFields = []metav1.ManagedFieldsEntry{{
				Manager: fieldmanager.RollcallName, Operation: metav1.ManagedFieldsOperationUpdate, FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:updateStrategy":{"f:type":{}}}}`),
			}}
			w := workload.NewSingle(&kube.Clients{Kube: fake.NewSimpleClientset(s), Namespace: "net"}, order("validator"))
			_, err := w.Apply(t.Context(), []workload.Update{{Strategy: workload.KeepStrategy}}, underLock)
			require.NoError(t, err)
			after, err := w.Get(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.owned, fieldmanager.OwnsField(after.ManagedFields[0], "spec", "updateStrategy", "type"))
			require.Equal(t, c.want, workload.NodeStatesOf(order("validator"), after).ByOrdinal[0].OnDeleteReason)
		})
	}
}
