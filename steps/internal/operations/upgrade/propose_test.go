package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestARejectionRemovesOnlyTheEntryOfARun(t *testing.T) {
	t.Parallel()
	entry := metav1.NewFieldsV1(`{"f:spec":{"f:upgrades":{"k:{\"name\":\"v2\"}":{".":{},"f:name":{}}}}}`)
	for manager, left := range map[string]int{"rollcall": 0, "kubectl-edit": 1} {
		steptest.Run(t, manager, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v2"}}
			f.Network.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, FieldsType: "FieldsV1", FieldsV1: entry}}
			s := f.Session(t)
			removeOwnEntry(t.Context(), s, "v2")
			stored, err := s.Store.Get(t.Context())
			require.NoError(t, err)
			require.Len(t, stored.Spec.Upgrades, left)
		})
	}
}
