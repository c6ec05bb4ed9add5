package backup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Release 149a465 wrote this backup on a cluster, in the middle of an upgrade.
func TestABackupOfRelease149a465OpensWhole(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("testdata/backup-149a465.yaml")
	require.NoError(t, err)
	d, err := Parse(raw, "the file")
	require.NoError(t, err)
	again, err := d.Marshal()
	require.NoError(t, err)
	require.YAMLEq(t, string(raw), string(again))
	n, err := d.network()
	require.NoError(t, err)
	require.Len(t, n.Status.Roster, 4)
	require.Equal(t, "halt-height-326", n.Status.Upgrades[0].Name)
}
