package devnet

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheManifestHasNoPresignedSnapshotURL(t *testing.T) {
	t.Parallel()
	j := &Join{Genesis: "https://example.com/genesis.json?raw=true", Snapshot: "https://files.example.com/data.tar?X-Amz-Signature=s3cret"}
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", j.public(j.Snapshot))
	require.Equal(t, j.Genesis, j.public(j.Genesis))
}
