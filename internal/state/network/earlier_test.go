package network

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestAnEarlierStatusIsConvertedWhenItIsRead(t *testing.T) {
	t.Parallel()
	stored := &unstructured.Unstructured{}
	require.NoError(t, stored.UnmarshalJSON([]byte(`{"apiVersion": "rollcall.dev/v1alpha1", "kind": "ValidatorNetwork", "status": {
		"conditions": [{"type": "Drifted", "message": "no drift; others have validators in consensus, too"}],
		"lastOperation": {"phase": "Failed", "token": 2, "user": "a\u001b[2J\nb", "message": "the run ended without a word in step roll", "failure": {"token": 1}},
		"history": [{"token": 1, "failure": {"token": 1}}]}}`)))
	var read replica
	read.setObject(stored, SchemaUpgrades)
	require.NoError(t, read.err)
	status := read.network.Status
	require.Contains(t, status.Conditions[0].Message, v1alpha1.ReasonForeignValidator+": ")
	require.True(t, HasRunDied(status.LastOperation))
	require.Equal(t, "a[2J b", status.LastOperation.User)
	require.Nil(t, status.LastOperation.Failure, "the details of another operation")
	require.NotNil(t, status.History[0].Failure)
}
