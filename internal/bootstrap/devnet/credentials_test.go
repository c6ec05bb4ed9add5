package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheManifestHasNoPresignedSnapshotURL(t *testing.T) {
	t.Parallel()
	j := &Join{GenesisURL: "https://example.com/genesis.json?raw=true", SnapshotURL: "https://files.example.com/data.tar?X-Amz-Signature=s3cret"}
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", j.manifestURL(j.SnapshotURL))
	require.Equal(t, j.GenesisURL, j.manifestURL(j.GenesisURL))
}

func TestASnapshotURLInTheManifestGetsAdviceThatWorks(t *testing.T) {
	t.Parallel()
	o := &Options{Join: &Join{SnapshotURL: "https://example.com/s3cret/data.tar"}}
	require.Len(t, o.Advice(), 1)
	require.Contains(t, o.Advice()[0], "append #private")
	o.Join.SnapshotURL += "#private"
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", o.Join.manifestURL(o.Join.SnapshotURL))
	require.NotContains(t, o.Advice()[0], "s3cret")
}
