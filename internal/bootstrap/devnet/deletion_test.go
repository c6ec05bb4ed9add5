package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
)

func TestDeletingTheManifestOfAJoinedNodeKeepsItsKeysAndClaims(t *testing.T) {
	t.Parallel()
	text, all := file(t, options(t, joining(Join{})))
	for _, object := range all {
		require.NotContains(t, []string{"Namespace", "Secret", "PersistentVolumeClaim"}, object.GetKind())
	}
	policy := as[appsv1.StatefulSet](t, all["StatefulSet validator"]).Spec.PersistentVolumeClaimRetentionPolicy
	require.Equal(t, appsv1.RetainPersistentVolumeClaimRetentionPolicyType, policy.WhenDeleted)
	require.Regexp(t, `^# The network`, text)

	_, all = file(t, options(t))
	require.NotNil(t, all["Namespace pocket"], "a devnet is disposable")
}
