package network

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// upgradedTenTimes returns a network that has recorded the upgrades v1 to v10, and lists v11 too.
func upgradedTenTimes() *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{}
	for i := 1; i <= 11; i++ {
		n.Spec.Upgrades = append(n.Spec.Upgrades, v1alpha1.UpgradeSpec{Name: fmt.Sprint("v", i)})
	}
	for i, entry := range n.Spec.Upgrades[:10] {
		SetUpgradeRecord(n, v1alpha1.UpgradeStatus{Name: entry.Name, Height: int64(i + 1), Applied: true})
	}
	return n
}

func withoutRecord(n *v1alpha1.ValidatorNetwork) (names []string) {
	for _, entry := range n.Spec.Upgrades {
		if UpgradeRecord(n, entry.Name) == nil {
			names = append(names, entry.Name)
		}
	}
	return names
}

func TestEveryListedUpgradeKeepsItsRecord(t *testing.T) {
	t.Parallel()
	n := upgradedTenTimes()
	require.Equal(t, []string{"v11"}, withoutRecord(n))
	n.Spec.Upgrades = n.Spec.Upgrades[10:]
	SetUpgradeRecord(n, v1alpha1.UpgradeStatus{Name: "v11"})
	require.Len(t, n.Status.Upgrades, recentUpgrades)
}

func TestDroppedUpgradeRecordsAreRestoredInEitherOrder(t *testing.T) {
	t.Parallel()
	for _, newestFirst := range []bool{false, true} {
		n := upgradedTenTimes()
		n.Status.Upgrades = n.Status.Upgrades[:8]
		if newestFirst {
			slices.Reverse(n.Spec.Upgrades)
		}
		object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(n)
		require.NoError(t, err)
		require.True(t, restoreUpgradeRecords(object))
		require.False(t, restoreUpgradeRecords(object), "a second conversion")
		require.NoError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(object, n))
		require.Equal(t, []string{"v11"}, withoutRecord(n), "newest first: %t", newestFirst)
		require.Equal(t, "v10", n.Status.Upgrades[0].Name)
	}
}
