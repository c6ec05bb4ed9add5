package backup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestABackupHasNoCredentialsOfASnapshot(t *testing.T) {
	t.Parallel()
	status, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&v1alpha1.ValidatorNetworkStatus{Roster: []v1alpha1.RosterEntry{
		{},
		{Transition: &v1alpha1.Transition{Resync: &v1alpha1.ResyncRequest{Snapshot: "https://ann:s3cret@example.com/s3cret.tar?token=s3cret"}}},
		{Transition: &v1alpha1.Transition{Resync: &v1alpha1.ResyncRequest{Snapshot: "{ROLLCALL_RPC_SNAPSHOT}"}}},
	}, Followers: []v1alpha1.FollowerStatus{
		{Transition: &v1alpha1.Transition{Resync: &v1alpha1.ResyncRequest{Snapshot: "https://example.com/a.tar?token=s3cret"}}},
	}})
	require.NoError(t, err)
	omitCredentials(status)
	text := fmt.Sprint(status)
	require.NotContains(t, text, "s3cret")
	require.Contains(t, text, "https://example.com/...")
	require.Contains(t, text, "{ROLLCALL_RPC_SNAPSHOT}")
}
