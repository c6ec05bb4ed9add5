package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheManifestHasNoPresignedSnapshotURL(t *testing.T) {
	t.Parallel()
	j := &Join{Genesis: "https://example.com/genesis.json?raw=true", Snapshot: "https://files.example.com/data.tar?X-Amz-Signature=s3cret"}
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", j.manifestURL(j.Snapshot))
	require.Equal(t, j.Genesis, j.manifestURL(j.Genesis))
}

func TestASnapshotURLInTheManifestGetsAdviceThatWorks(t *testing.T) {
	t.Parallel()
	o := &Options{Join: &Join{Snapshot: "https://example.com/s3cret/data.tar"}}
	require.Len(t, o.Advice(), 1)
	require.Contains(t, o.Advice()[0], "append #private")
	o.Join.Snapshot += "#private"
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", o.Join.manifestURL(o.Join.Snapshot))
	require.NotContains(t, o.Advice()[0], "s3cret")
}
