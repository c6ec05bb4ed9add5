package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

const privateArchive = "https://ann:s3cret@example.com/a.tar?token=s3cret"

func TestAURLWithCredentialsGetsAWarningBeforeTheQuestion(t *testing.T) {
	t.Parallel()
	for address, warns := range map[string]bool{privateArchive: true, "https://example.com/a.tar": false, "{ROLLCALL_RPC_SNAPSHOT}": false} {
		var j finishedJob
		var screen strings.Builder
		require.NoError(t, answered(t, &j, "resync validator-1 --snapshot "+address, strings.NewReader("yes"), &screen))
		require.Equal(t, warns, strings.HasPrefix(screen.String(), "warning: "), address)
		require.NotContains(t, screen.String(), "s3cret")
		require.Contains(t, j.variables(), "SNAPSHOT="+address)
	}
}

func TestStatusOmitsTheCredentialsOfASnapshot(t *testing.T) {
	t.Parallel()
	n := recorded()
	n.Status.Roster[1].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionResync, Resync: &v1alpha1.ResyncRequest{Snapshot: privateArchive}}
	got := decoded[picture](t, "status", cluster(t, withNetwork(t, n)))
	require.Equal(t, "https://example.com/a.tar", got.Network.Status.Roster[1].Transition.Resync.Snapshot)
}

func TestAnInvalidImageIsNotSubmitted(t *testing.T) {
	t.Parallel()
	for _, image := range []string{"chain:{{workflow.uid}}", `chain:"v2"`, "chain:v2\nb"} {
		var j finishedJob
		_, _, err := typed(t, "upgrade", image, j.cluster(t))
		require.ErrorContains(t, err, "not a valid image name")
		require.Empty(t, j.variables())
	}
}
